//! What a Rust program links into growler: its own [`client`], and optionally its own [`model`].

pub(crate) mod client;
pub(crate) mod model;

use std::fmt;
use std::sync::{Arc, OnceLock};

use anyhow::bail;
use growler_checker::model::descriptor::ModelKind;
use growler_results::files::test_file::{PROGRAM, TestFile};

use self::client::AnyClient;
use self::model::CustomModel;

/// A program's client and model.
#[derive(Clone)]
pub(crate) struct Linked {
    pub(crate) client: Arc<dyn AnyClient>,
    pub(crate) model: Option<CustomModel>,
    /// What starts the program, if it is a `growler` command.
    pub(crate) command: Option<String>,
}

/// What every command of this process uses.
pub(crate) static INSTALLED: OnceLock<Linked> = OnceLock::new();

impl Linked {
    /// Makes this process a `growler` command that uses the client and the model.
    pub(crate) fn install(self) {
        let command = std::env::args_os().next().unwrap_or_default().to_string_lossy().into_owned();
        // Reports name it in the commands that they suggest.
        PROGRAM.get_or_init(|| command.clone());
        INSTALLED.get_or_init(|| Self { command: Some(command), ..self });
    }

    /// Only a command may take over signals, enter namespaces, and start itself again as a store node or a probe.
    pub(crate) fn is_command(&self) -> bool {
        self.command.is_some()
    }

    /// The default of `--workload`.
    pub(crate) fn default_workload(linked: Option<&Self>) -> &'static str {
        linked.and_then(|linked| linked.model.as_ref()).map_or("register", |model| model.description.name)
    }

    /// The program's model, if it has this name.
    pub(crate) fn model_named(&self, name: &str) -> Option<&CustomModel> {
        self.model.as_ref().filter(|model| model.description.name == name)
    }
}

/// Rejects a recorded run whose client is not the kind that this process has.
pub(crate) fn check_repeatable(test: &TestFile) -> anyhow::Result<()> {
    match (&test.program, INSTALLED.get()) {
        (Some(_), None) => {
            bail!("the run used a Rust program's own client; repeat it with that program, through Test::main")
        }
        (None, Some(_)) => bail!("the run did not use this program's client; repeat it with growler itself"),
        _ => model_of(&test.model, Some(test)).map(drop),
    }
}

/// The program's model, if a history is to be checked against it.
///
/// # Errors
/// If the run's model is that of another program.
pub(crate) fn model_of(name: &str, test: Option<&TestFile>) -> anyhow::Result<Option<&'static CustomModel>> {
    let model = INSTALLED.get().and_then(|linked| linked.model_named(name));
    let is_foreign = test.is_some_and(|test| test.program.is_some()) && ModelKind::of(name).is_custom();
    if model.is_none() && is_foreign {
        bail!(
            "the model {name} belongs to the Rust program that made the run; use that program, through Test::main"
        );
    }
    model.iter().try_for_each(|model| model.validate())?;
    Ok(model)
}

impl fmt::Debug for Linked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Linked").field("command", &self.command).finish_non_exhaustive()
    }
}
