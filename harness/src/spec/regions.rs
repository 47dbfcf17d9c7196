//! Regions: `--endpoint REGION=URL`, and which workloads run in how many.
//!
//! | workload | regions | default faults |
//! |---|---|---|
//! | `global-table` | 2 to 8 | `region`, `region-partition`, `region-delay`, `region-clock`, `kill` |
//! | `global-table-strong` | 3 | the same |
//! | `restore` | 1 | `partition`, `kill`, `pause` |
//!
//! On the bundled store they need leader mode without `--cells`. They do not run in `growler watch`, and `growler doctor`
//! does not try them. On endpoints, the table is created in the first region. A region may have several endpoints, and
//! several regions may share one.

use anyhow::{bail, ensure};
use growler_workloads::descriptor::Descriptor;

use super::target::{Endpoints, Target};

/// Whether `name` is a valid region name: one or more ASCII letters, digits, `-` or `_`. It is also used as a directory name.
pub(crate) fn is_region(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

impl Endpoints {
    /// Parses the values of `--endpoint`, each `URL` or `REGION=URL`. Fails if the two forms are mixed. URLs are not validated.
    pub(crate) fn parse(values: &[String]) -> anyhow::Result<Self> {
        let mut endpoints = Self::default();
        for value in values {
            let named = value.split_once('=').filter(|(region, _)| is_region(region));
            endpoints.regions.extend(named.map(|(region, _)| region.to_owned()));
            endpoints.urls.push(named.map_or(&**value, |(_, url)| url).to_owned());
        }
        ensure!(
            [0, values.len()].contains(&endpoints.regions.len()),
            "--endpoint: give every endpoint as REGION=URL, or none"
        );
        Ok(endpoints)
    }

    /// The values of `--endpoint` that give these endpoints.
    pub(crate) fn values(&self) -> Vec<String> {
        let value = |(index, url): (usize, &String)| match self.regions.get(index) {
            Some(region) => format!("{region}={url}"),
            None => url.clone(),
        };
        self.urls.iter().enumerate().map(value).collect()
    }

    /// The values of `--endpoint` for the first region, or all values if there are no regions.
    pub(crate) fn values_in_first_region(&self) -> Vec<String> {
        self.values_where(|index| self.regions.get(index) == self.regions.first())
    }

    /// The first value of `--endpoint` for each region, or just the first value if there are no regions.
    pub(crate) fn value_per_region(&self) -> Vec<String> {
        self.values_where(|index| {
            (0..index).all(|earlier| self.regions.get(earlier) != self.regions.get(index))
        })
    }

    fn values_where(&self, keep: impl Fn(usize) -> bool) -> Vec<String> {
        self.values()
            .into_iter()
            .enumerate()
            .filter(|(index, _)| keep(*index))
            .map(|(_, value)| value)
            .collect()
    }
}

impl Target {
    /// The region of each node, in order. Empty without regions.
    pub(crate) fn regions(&self) -> Vec<String> {
        match self {
            Self::Bundled(store) => store.roster().into_iter().filter_map(|node| node.region).collect(),
            Self::Endpoints(endpoints) => endpoints.regions.clone(),
            Self::Cluster(_) => Vec::new(),
        }
    }

    /// How many different regions it has.
    pub(crate) fn region_count(&self) -> usize {
        std::collections::BTreeSet::from_iter(self.regions()).len()
    }
}

/// Checks that the target has the regions that the workload needs, and no others.
pub(super) fn check(workload: &Descriptor, target: &Target) -> anyhow::Result<()> {
    let (name, count) = (workload.name, target.region_count());
    let Some(needed) = workload.regions() else {
        let advice = "use --workload global-table or global-table-strong";
        ensure!(
            target.store().is_none() || count == 0,
            "--regions: the {name} workload runs in one region; {advice}"
        );
        ensure!(count <= 1, "--endpoint: the {name} workload runs in one region; name only one, or {advice}");
        return Ok(());
    };
    if needed.contains(&count) {
        return Ok(());
    }
    let bound = if needed.start() == needed.end() { "exactly" } else { "at least" };
    let needs = format!("the {name} workload needs {bound} {} regions", needed.start());
    match target {
        Target::Bundled(_) => bail!("--regions {count}: {needs}"),
        Target::Endpoints(_) => bail!("{needs}, each given as --endpoint REGION=URL"),
        Target::Cluster(_) => {
            bail!("{needs}, which a cluster file cannot describe; use --endpoint REGION=URL")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_have_regions_or_none() {
        let parse = |values: &[&str]| {
            Endpoints::parse(&Vec::from_iter(values.iter().map(|value| (*value).to_owned())))
        };
        let plain = parse(&["http://a/?x=y", "http://b"]).unwrap();
        assert_eq!((plain.regions.len(), plain.value_per_region()), (0, vec!["http://a/?x=y".to_owned()]));
        let named = parse(&["east=http://a", "west=http://b", "east=http://c"]).unwrap();
        assert_eq!(named.urls, ["http://a", "http://b", "http://c"]);
        assert_eq!(named.values_in_first_region(), ["east=http://a", "east=http://c"]);
        assert_eq!(named.value_per_region(), ["east=http://a", "west=http://b"]);
        assert!(parse(&["east=http://a", "http://b"]).is_err());
    }
}
