//! Gives the copy of a stack its own builds, so that it runs the current source and leaves the user's tags alone.
//!
//! The *copy* is the throw-away copy of the user's Compose project (*stack*) that a run tests. A *base* of a build is another
//! service's build that its Dockerfile uses.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use growler_results::files::input::read_text;
use serde_json::{Value, json};

use super::{entries_mut, services, unescape};
use crate::docker::FILE_MIB_MAX;

const IMAGE_CONTEXT: &str = "docker-image://";

/// The images that a stack builds.
pub(super) struct Builds(Vec<Build>);

struct Build {
    service: String,
    /// The short form of the name that the user's own build has.
    original: String,
    tag: String,
}

impl Builds {
    /// Gives each build a tag that begins with `name`, the copy's project name, and redirects the services, hooks and mounts that
    /// use its image. `project` must still have its original name.
    pub(super) fn rename(project: &mut Value, name: &str) -> Self {
        let stack = project["name"].as_str().unwrap_or_default().to_owned();
        let mut builds = Self(Vec::new());
        for (index, (service, settings)) in entries_mut(project, "services").enumerate() {
            if settings["build"].is_object() {
                let default = format!("{stack}-{service}");
                let original = short_name(settings["image"].as_str().unwrap_or(&default)).to_owned();
                let tag = format!("{name}-image-{index}");
                settings["image"] = json!(tag);
                builds.0.push(Build { service: service.clone(), original, tag });
            }
        }

        for (_, service) in entries_mut(project, "services") {
            builds.redirect(service, "image");
            let is_built = builds.0.iter().any(|build| service["image"] == build.tag);
            // Any other policy could pull an image that the user already has, which moves its tag.
            let never = is_built || service["pull_policy"] == "never";
            service["pull_policy"] = json!(if never { "never" } else { "missing" });

            elements_mut(service, "pre_start").for_each(|hook| builds.redirect(hook, "image"));
            for mount in elements_mut(service, "volumes").filter(|mount| mount["type"] == "image") {
                builds.redirect(mount, "source");
            }
        }
        builds
    }

    fn find(&self, image: &str) -> Option<&Build> {
        self.0.iter().find(|build| build.original == short_name(image))
    }

    fn redirect(&self, object: &mut Value, key: &str) {
        if let Some(build) = object[key].as_str().and_then(|image| self.find(image)) {
            object[key] = json!(build.tag);
        }
    }

    /// Redirects each build to the new tags of its bases. Returns the services to build, in groups that need only earlier ones.
    /// It reads the Dockerfiles, so the cluster file's `set-up` must have run.
    pub(super) fn plan(&self, project: &mut Value) -> Vec<Vec<&str>> {
        let mut waiting: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for own in &self.0 {
            waiting.insert(
                &own.service,
                self.redirect_bases(own, &mut project["services"][&own.service]["build"]),
            );
        }

        let mut groups = Vec::new();
        while let Some(first) = waiting.keys().next().copied() {
            let is_ready = |service: &&str| waiting[service].iter().all(|base| !waiting.contains_key(base));
            let ready: Vec<&str> = waiting.keys().copied().filter(is_ready).collect();
            // A cycle may be only apparent. If it is real, the build fails for lack of its base.
            let group = if ready.is_empty() { vec![first] } else { ready };
            waiting.retain(|service, _| !group.contains(service));
            groups.push(group);
        }
        groups
    }

    /// Redirects the bases in `settings`, the key `build` of `own`, through named contexts. Returns their services.
    fn redirect_bases(&self, own: &Build, settings: &mut Value) -> BTreeSet<&str> {
        let mut bases = BTreeSet::new();
        for (_, context) in entries_mut(settings, "additional_contexts") {
            let base = context.as_str().and_then(|context| self.find(context.strip_prefix(IMAGE_CONTEXT)?));
            if let Some(base) = base.filter(|base| base.original != own.original) {
                *context = json!(format!("{IMAGE_CONTEXT}{}", base.tag));
                bases.insert(base.service.as_str());
            }
        }

        let (dockerfile, arguments) = (read_dockerfile(settings), settings["args"].to_string());
        for base in self.0.iter().filter(|base| base.original != own.original) {
            // Only some builders support named contexts, so a build that cannot need one gets none.
            let is_used = dockerfile.as_ref().is_none_or(|text| may_use(text, &arguments, &base.original));
            if is_used && settings["additional_contexts"][&base.original].is_null() {
                settings["additional_contexts"][&base.original] =
                    json!(format!("{IMAGE_CONTEXT}{}", base.tag));
                bases.insert(base.service.as_str());
            }
        }
        bases
    }
}

/// The distinct images of the project's services.
pub(super) fn used(project: &Value) -> BTreeSet<&str> {
    services(project).filter_map(|(_, service)| service["image"].as_str()).collect()
}

fn elements_mut<'a>(service: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Value> + use<'a> {
    service.get_mut(key).and_then(Value::as_array_mut).into_iter().flatten()
}

/// The shortest spelling of an image's name, which is also how BuildKit looks up a named context.
fn short_name(image: &str) -> &str {
    let path =
        ["docker.io/", "index.docker.io/"].iter().find_map(|hub| image.strip_prefix(hub)).unwrap_or(image);
    let path = path.strip_prefix("library/").filter(|rest| !rest.contains('/')).unwrap_or(path);
    path.strip_suffix(":latest").unwrap_or(path)
}

/// The Dockerfile of a service's `build`. `None` if it cannot be read, as in a remote context.
fn read_dockerfile(build: &Value) -> Option<String> {
    let text = |key: &str| build[key].as_str().map(unescape);
    text("dockerfile_inline").or_else(|| {
        let file = text("dockerfile").unwrap_or_else(|| "Dockerfile".to_owned());
        read_text(&Path::new(&text("context")?).join(file), FILE_MIB_MAX).ok()
    })
}

/// Whether a Dockerfile, with these build `arguments`, may take files from the image with this short name.
fn may_use(dockerfile: &str, arguments: &str, image: &str) -> bool {
    let mut sources = Vec::new();
    let dockerfile = dockerfile.replace("\\\r\n", "").replace("\\\n", "");
    for line in dockerfile.lines().filter(|line| !line.trim_start().starts_with('#')) {
        let words: Vec<&str> = line.split_whitespace().map(|word| word.trim_matches(['"', '\''])).collect();
        if words.first().is_some_and(|word| word.eq_ignore_ascii_case("from")) {
            // A named context would replace a stage of the same name.
            if matches!(words[..], [_, .., word, stage] if word.eq_ignore_ascii_case("as") && stage == image)
            {
                return false;
            }
            sources.extend(words[1..].iter().find(|word| !word.starts_with("--")));
        }
        let options = words.iter().filter(|word| word.starts_with("--")).flat_map(|word| word.split(','));
        sources.extend(options.filter_map(|option| Some(option.split_once("from=")?.1)));
    }

    let repository = image.rsplit('/').next().and_then(|last| last.split(':').next()).unwrap_or(image);
    let is_mentioned = dockerfile.contains(repository) || arguments.contains(repository);
    sources.iter().any(|source| short_name(source) == image || (source.contains('$') && is_mentioned))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_dockerfile_is_read_up_to_its_limit() {
        let context = tempfile::tempdir().unwrap();
        let file = std::fs::File::create(context.path().join("Dockerfile")).unwrap();
        for (bytes, is_read) in [(4 << 20, true), (1 << 36, false)] {
            file.set_len(bytes).unwrap();
            assert_eq!(read_dockerfile(&json!({"context": context.path()})).is_some(), is_read);
        }
    }

    #[test]
    fn every_spelling_of_a_built_image_leads_to_the_new_build() {
        let cases = [
            (Some("db"), "db:latest", true),
            (Some("db:latest"), "docker.io/library/db", true),
            (Some("docker.io/me/db:1"), "me/db:1", true),
            (None, "mine-n1", true),
            (Some("db"), "db:1", false),
            (Some("db"), "ghcr.io/db", false),
        ];
        for (built, used, is_same) in cases {
            let mut project = json!({"name": "mine", "services": {
                "n1": {"build": {}, "image": built},
                "n2": {
                    "image": used, "pull_policy": "always", "pre_start": [{"image": used}],
                    "volumes": [{"type": "image", "source": used}],
                },
            }});
            Builds::rename(&mut project, "copy");

            let n2 = &project["services"]["n2"];
            let (image, policy) = if is_same { ("copy-image-0", "never") } else { (used, "missing") };
            assert_eq!([&n2["image"], &n2["pre_start"][0]["image"], &n2["volumes"][0]["source"]], [image; 3]);
            assert_eq!(n2["pull_policy"], policy, "{used}");
        }
    }

    #[test]
    fn a_dockerfile_uses_the_images_that_it_takes_files_from() {
        let cases = [
            ("from --platform=linux/amd64 \\\n db:latest AS app", "", true),
            ("FROM alpine\nCOPY --from=db /a /a", "", true),
            ("FROM alpine\nRUN --mount=type=bind,from=db,target=/a true", "", true),
            ("ARG TAG\nFROM db:${TAG}", "", true),
            ("ARG BASE\nFROM $BASE", "db", true),
            ("ARG BASE\nFROM $BASE", "alpine", false),
            ("FROM db:1\n# FROM db\nRUN mkdir db", "", false),
            ("FROM alpine AS db\nFROM db", "", false),
        ];
        for (dockerfile, arguments, expected) in cases {
            assert_eq!(may_use(dockerfile, arguments, "db"), expected, "{dockerfile}");
        }
    }

    #[test]
    fn a_base_is_built_first_and_replaces_the_users_image() {
        let build = |dockerfile: &str| json!({"dockerfile_inline": dockerfile});
        let mut project = json!({"name": "mine", "services": {
            "app": {"build": build("FROM base")},
            "base": {"build": build("FROM base"), "image": "base:latest"},
            "tool": {"build": {"dockerfile_inline": "FROM a", "additional_contexts": {"a": "docker-image://mine-app"}}},
            "web": {"build": build("FROM nginx")},
        }});
        let builds = Builds::rename(&mut project, "copy");

        assert_eq!(builds.plan(&mut project), [&["base", "web"][..], &["app"], &["tool"]]);
        let contexts = |service: &str| &project["services"][service]["build"]["additional_contexts"];
        assert_eq!(*contexts("app"), json!({"base": "docker-image://copy-image-1"}));
        assert_eq!(*contexts("tool"), json!({"a": "docker-image://copy-image-0"}));
        assert!(contexts("base").is_null() && contexts("web").is_null());
    }
}
