//! The sites that the nodes of a cluster have used.

use std::collections::BTreeMap;
use std::time::Instant;

use growler_plan::site::{ANY, Site};
use parking_lot::Mutex;

use crate::cluster::trap::SiteUse;

/// Names that are random without looking so must not fill the table. Beyond these limits, a new path counts as `*`.
const SITES_PER_DIRECTORY: usize = 32;
const SITES_MAX: usize = 512;

/// Each node's latest use of one site, until that is taken, and whether any of its uses could be torn.
type Uses = BTreeMap<String, (Instant, bool)>;

#[derive(Debug, Default)]
pub(super) struct SiteTable(Mutex<BTreeMap<Site, Uses>>);

impl SiteTable {
    /// Records a use, and returns the site that it counts for.
    pub(super) fn note(&self, mut site: Site, node: &str, can_be_torn: bool) -> Site {
        let mut sites = self.0.lock();
        if !sites.contains_key(&site) {
            site = site.with_any_extension().filter(|general| sites.contains_key(general)).unwrap_or(site);
        }
        if !sites.contains_key(&site) && is_directory_full(&sites, &site) {
            site.path = format!("{}{ANY}", directory(&site));
        }
        if !sites.contains_key(&site) && sites.len() >= SITES_MAX {
            ANY.clone_into(&mut site.path);
        }

        let uses = sites.entry(site.clone()).or_default();
        let can_be_torn = can_be_torn || uses.get(node).is_some_and(|(_, earlier)| *earlier);
        uses.insert(node.to_owned(), (Instant::now(), can_be_torn));
        site
    }

    pub(super) fn take_used(&self) -> Vec<SiteUse> {
        let mut used = Vec::new();
        for (site, uses) in self.0.lock().iter_mut() {
            let uses = std::mem::take(uses).into_iter();
            used.extend(uses.map(|(node, (time, can_be_torn))| SiteUse {
                site: site.clone(),
                node,
                time,
                can_be_torn,
            }));
        }
        used
    }
}

fn is_directory_full(sites: &BTreeMap<Site, Uses>, new: &Site) -> bool {
    let neighbours = sites.keys().filter(|site| site.call == new.call && directory(site) == directory(new));
    neighbours.count() >= SITES_PER_DIRECTORY
}

/// With its last slash.
fn directory(site: &Site) -> &str {
    site.path.trim_end_matches(|c| c != '/')
}

#[cfg(test)]
mod tests {
    use growler_plan::site::DiskCall;

    use super::*;

    fn word(number: usize) -> String {
        number.to_string().bytes().map(|digit| char::from(digit - b'0' + b'g')).collect()
    }

    #[test]
    fn a_doubtful_extension_is_random_among_files_with_random_ones() {
        let table = SiteTable::default();
        let paths = ["data.db", "log.1", "log.db", "log.hffctt", "log.lock"]
            .map(|path| table.note(Site::new(DiskCall::Sync, path), "n1", false).path);
        assert_eq!(paths, ["data.db", "log.*", "log.*", "log.*", "log.lock"]);
    }

    #[test]
    fn random_names_leave_room_for_other_sites() {
        let table = SiteTable::default();
        let note = |path: &str| table.note(Site::new(DiskCall::Create, path), "n1", false).path;

        let paths: Vec<_> = (0..1000).map(|number| note(&format!("tmp/{}", word(number)))).collect();
        assert_eq!((paths[0].as_str(), paths[999].as_str()), ("tmp/g", "tmp/*"));
        assert_eq!(note("wal/head"), "wal/head");
        assert_eq!(table.take_used().len(), SITES_PER_DIRECTORY + 2);
        assert_eq!(table.take_used(), []);

        (0..1000).for_each(|number| _ = note(&format!("{}/file", word(number))));
        assert_eq!(table.0.lock().len(), SITES_MAX + 1);
    }
}
