//! The reports of `growler app`.

mod reports;
mod summary;
mod text;

pub use reports::AppFolder;
