//! Opens files that only the agent's user can read, since commands and their output may hold secrets.

use std::fs::OpenOptions;
use std::os::unix::fs::OpenOptionsExt;

pub(super) fn private_file() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).truncate(false).mode(0o600);
    options
}
