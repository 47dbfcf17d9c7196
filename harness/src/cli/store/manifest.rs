//! `nodes.json` in the data directory of `growler store`: which nodes the next start runs.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use growler_results::files::input::read_json_text;
use growler_results::files::run::make_beside;
use growler_store::node::has_data;
use serde::{Deserialize, Serialize};

use crate::spec::{Store, StoreNode, Topology};

const FILE: &str = "nodes.json";

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Manifest {
    /// The number of nodes that each cell or region was created with.
    pub(super) founders: usize,
    zones: Option<usize>,
    cells: Option<usize>,
    regions: Option<usize>,
    /// The directory for backups, unless it is the default one.
    pub(super) archive: Option<PathBuf>,
    /// All nodes, including removed ones, so that no name or port is used twice.
    pub(super) nodes: Vec<StoreNode>,
    /// False until the store is ready for the first time. Until then, a node without data has lost nothing.
    #[serde(default = "earlier_releases_have_started")]
    pub(super) has_started: bool,
}

fn earlier_releases_have_started() -> bool {
    true
}

impl Manifest {
    pub(super) fn new(store: &Store, nodes: Vec<StoreNode>, has_started: bool) -> Self {
        let Topology { zones, cells, regions, .. } = store.topology;
        Self {
            founders: store.nodes,
            zones,
            cells,
            regions,
            archive: store.archive.clone(),
            nodes,
            has_started,
        }
    }

    pub(super) fn topology(&self) -> Topology {
        Topology { zones: self.zones, cells: self.cells, regions: self.regions, spares: 0 }
    }

    /// Whether a store has run in this directory and left no manifest.
    pub(super) fn is_missing(data: &Path) -> bool {
        let is_node = |name: &str| name.strip_prefix('n').is_some_and(|number| number.parse::<u32>().is_ok());
        let mut entries = fs::read_dir(data).into_iter().flatten().flatten();
        !data.join(FILE).exists()
            && entries.any(|entry| entry.file_name().to_str().is_some_and(is_node) && has_data(&entry.path()))
    }

    /// Reads the manifest. `None` for a new directory, one without a manifest, or one whose nodes were all deleted.
    pub(super) fn read(data: &Path) -> anyhow::Result<Option<Self>> {
        let file = data.join(FILE);
        if !file.exists() {
            return Ok(None);
        }
        let parse = || -> anyhow::Result<Self> {
            let manifest: Self = serde_json::from_str(&read_json_text(&file)?)?;
            // Validate the names, since they become paths that may be deleted.
            for (index, node) in manifest.nodes.iter().enumerate() {
                ensure!(
                    node.name == format!("n{}", index + 1),
                    "node {} is called `{}`",
                    index + 1,
                    node.name
                );
            }
            Ok(manifest)
        };
        let manifest =
            parse().with_context(|| format!("cannot read the list of nodes {}", file.display()))?;
        let mut directories = manifest.nodes.iter().map(|node| data.join(&node.name));
        let is_used =
            directories.any(|path| if manifest.has_started { path.exists() } else { has_data(&path) });
        Ok(is_used.then_some(manifest))
    }

    /// Fails if `--nodes` (`nodes`), or `--zones`, `--cells` or `--regions` (`given`), is set and differs from the manifest.
    pub(super) fn check(&self, nodes: Option<usize>, given: Topology) -> anyhow::Result<()> {
        let options = [
            ("nodes", nodes, Some(self.founders)),
            ("zones", given.zones, self.zones),
            ("cells", given.cells, self.cells),
            ("regions", given.regions, self.regions),
        ];
        for (option, given, stored) in options {
            if let Some(given) = given.filter(|given| Some(*given) != stored) {
                let stored =
                    stored.map_or_else(|| format!("without --{option}"), |n| format!("with --{option} {n}"));
                bail!(
                    "--{option} {given}: this store was created {stored}; leave the option out, or use an empty \
                     directory. `growler store add` and `remove` change the nodes of a running store"
                );
            }
        }
        Ok(())
    }

    /// Replaces the file atomically and durably.
    pub(super) fn write(&self, data: &Path) -> anyhow::Result<()> {
        let file = data.join(FILE);
        let write = || -> io::Result<()> {
            fs::create_dir_all(data)?;
            let mut out = make_beside(&file, |path| File::create_new(path))?;
            out.write_all(&serde_json::to_vec_pretty(self)?)?;
            out.as_file().sync_all()?;
            out.persist(&file)?;
            File::open(data)?.sync_all()
        };
        write().with_context(|| format!("cannot write {}", file.display()))
    }
}
