//! The version, compared with those of the releases.

use cargo_metadata::semver::Version;

use crate::support::fixture::{releases, unpack};
use crate::support::json;

/// Otherwise pip and cargo would skip the upgrade.
#[test]
fn the_version_is_higher_than_that_of_every_release() {
    let current = Version::parse(env!("CARGO_PKG_VERSION")).unwrap();
    for release in releases() {
        let test = json(&unpack(&release, "runs").path().join("register/test.json"));
        let released = Version::parse(test["versions"]["growler"].as_str().unwrap()).unwrap();
        assert!(current > released, "{release} is {released}: raise the version in Cargo.toml");
    }
}
