//! The workload `custom`, and the options that it needs.
//!
//! In it, the user's client program names the functions and proposes their arguments, and `--model-command` checks the results.

use anyhow::bail;
use growler_workloads::descriptor::Descriptor;

use super::client::UserClient;
use super::options::TestOptions;

/// The function with which a client proposes arguments.
pub(crate) const PROPOSE: &str = "propose";

/// The workload's description. `needs` is empty here, since its functions are known only once the client has started.
pub(crate) static CUSTOM: Descriptor = Descriptor {
    name: "custom",
    about: "Your own objects: an external client names the functions, and --model-command checks them.",
    model: "custom",
    promises: &["linearizable"],
    ..Descriptor::EMPTY
};

/// Whether the options include `--workload custom` or `--model-command`.
pub(super) fn is_wanted(options: &TestOptions) -> bool {
    options.lead() == CUSTOM.name || options.model_command.is_some()
}

/// Returns the workload `custom`. Fails unless the run has `--workload custom`, `--model-command` and an external client.
pub(super) fn workload(
    options: &TestOptions,
    client: Option<&UserClient>,
) -> anyhow::Result<&'static Descriptor> {
    if options.lead() != CUSTOM.name {
        bail!(
            "--model-command needs --workload custom; for another workload's run, pass it to `growler check`"
        );
    }
    if options.model_command.as_deref().is_none_or(|command| command.trim().is_empty()) {
        bail!("the custom workload needs --model-command: see docs/guides/other-systems.md#custom-models");
    }
    if client.and_then(UserClient::command).is_none() {
        bail!("the custom workload needs an external client: give --client, or `client` in a cluster file");
    }
    Ok(&CUSTOM)
}
