//! No new public item is hidden from the docs outside an `internal` module. A release would promise it all the same.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use syn::visit::{self, Visit};
use syn::{Attribute, Ident, UseTree, Visibility};

/// The hidden items that releases have promised: on each line a file, and then its items.
const RELEASED: &str = include_str!("hidden_items.txt");

/// Trait methods with a parameter or result whose type is only in `internal`. The contract excludes them with that type.
const INTERNAL_METHODS: [&str; 3] = ["examine_with", "prefetch", "races"];

type Sources = BTreeMap<PathBuf, String>;

/// Collects the hidden public items of one file, and of the modules that it hides.
struct Collector<'a> {
    sources: &'a Sources,
    file: &'a Path,
    /// Whether the file, or the item that is being visited, is hidden.
    is_hidden: bool,
    /// Each entry is `FILE NAME`.
    found: &'a mut BTreeSet<String>,
}

fn hides(attribute: &Attribute) -> bool {
    attribute.path().is_ident("doc") && attribute.parse_args::<Ident>().is_ok_and(|word| word == "hidden")
}

fn is_public(visibility: &Visibility) -> bool {
    matches!(visibility, Visibility::Public(_))
}

fn type_name(block: &syn::ItemImpl) -> Option<&Ident> {
    let syn::Type::Path(name) = &*block.self_ty else { return None };
    Some(&name.path.segments.last()?.ident)
}

impl Collector<'_> {
    fn collect(&mut self) {
        let syntax = syn::parse_file(&self.sources[self.file]).unwrap();
        self.is_hidden |= syntax.attrs.iter().any(hides);
        self.visit_file(&syntax);
    }

    fn record(&mut self, name: &str) {
        self.found.insert(format!("{} {name}", self.file.display()));
    }

    /// A field, variant or trait item counts only if it is hidden itself. `tools/release/api.py` checks how types grow.
    fn record_member(&mut self, attributes: &[Attribute], name: &str) {
        if attributes.iter().any(hides) {
            self.record(name);
        }
    }

    /// Runs `visit` within an item that has these attributes.
    fn within(&mut self, attributes: &[Attribute], visit: impl FnOnce(&mut Self)) {
        let was_hidden = self.is_hidden;
        self.is_hidden |= attributes.iter().any(hides);
        visit(self);
        self.is_hidden = was_hidden;
    }

    /// The directory of this file's submodules.
    fn directory(&self) -> PathBuf {
        if self.file.ends_with("lib.rs") { self.crate_root() } else { self.file.with_extension("") }
    }

    fn crate_root(&self) -> PathBuf {
        self.file.iter().take(2).collect()
    }

    /// If `path` is a module with a file, everything public in that file is hidden too.
    fn follow(&mut self, path: &Path) {
        let file = path.with_extension("rs");
        if self.sources.contains_key(&file) {
            Collector { sources: self.sources, file: &file, is_hidden: true, found: self.found }.collect();
        }
    }

    fn record_reexports(&mut self, tree: &UseTree, parent: &Path) {
        match tree {
            UseTree::Path(path) => {
                let module = match path.ident.to_string().as_str() {
                    "crate" => self.crate_root(),
                    "self" => parent.to_owned(),
                    "super" => parent.with_file_name(""),
                    name => parent.join(name),
                };
                self.record_reexports(&path.tree, &module);
            }
            UseTree::Group(group) => group.items.iter().for_each(|tree| self.record_reexports(tree, parent)),
            UseTree::Glob(_) => self.follow(parent),
            UseTree::Name(leaf) => self.record_reexport(parent, &leaf.ident, &leaf.ident),
            UseTree::Rename(leaf) => self.record_reexport(parent, &leaf.ident, &leaf.rename),
        }
    }

    /// A hidden re-export also hides the items of a module, or the methods of a type.
    fn record_reexport(&mut self, parent: &Path, original: &Ident, exported: &Ident) {
        self.record(&exported.to_string());
        self.follow(&parent.join(original.to_string()));

        let file = parent.with_extension("rs");
        let Some(text) = self.sources.get(&file) else { return };
        let mut collector =
            Collector { sources: self.sources, file: &file, is_hidden: true, found: self.found };
        for item in syn::parse_file(text).unwrap().items {
            if let syn::Item::Impl(block) = item
                && type_name(&block) == Some(original)
            {
                collector.visit_item_impl(&block);
            }
        }
    }
}

/// Defines the visitor's methods for the kinds of item that have a visibility and a name.
macro_rules! visit_named_items {
    ($($method:ident($kind:ident, $($name:ident).+);)*) => {$(
        fn $method(&mut self, item: &syn::$kind) {
            self.within(&item.attrs, |collector| {
                if collector.is_hidden && is_public(&item.vis) {
                    collector.record(&item.$($name).+.to_string());
                }
                visit::$method(collector, item);
            });
        }
    )*};
}

impl Visit<'_> for Collector<'_> {
    visit_named_items! {
        visit_item_const(ItemConst, ident);
        visit_item_enum(ItemEnum, ident);
        visit_item_fn(ItemFn, sig.ident);
        visit_item_static(ItemStatic, ident);
        visit_item_struct(ItemStruct, ident);
        visit_item_trait(ItemTrait, ident);
        visit_item_type(ItemType, ident);
    }

    fn visit_item_impl(&mut self, item: &syn::ItemImpl) {
        let Some(owner) = type_name(item) else { return };
        for member in &item.items {
            let (attributes, visibility, name) = match member {
                syn::ImplItem::Const(constant) => (&constant.attrs, &constant.vis, &constant.ident),
                syn::ImplItem::Fn(method) => (&method.attrs, &method.vis, &method.sig.ident),
                _ => continue,
            };
            let is_hidden = self.is_hidden || item.attrs.iter().chain(attributes).any(hides);
            if is_hidden && is_public(visibility) {
                self.record(&format!("{owner}::{name}"));
            }
        }
    }

    fn visit_item_mod(&mut self, item: &syn::ItemMod) {
        if item.ident == "internal" && self.file.ends_with("lib.rs") {
            return;
        }
        self.within(&item.attrs, |collector| {
            if collector.is_hidden && is_public(&item.vis) {
                collector.record(&item.ident.to_string());
                collector.follow(&collector.directory().join(item.ident.to_string()));
            }
            visit::visit_item_mod(collector, item);
        });
    }

    fn visit_item_use(&mut self, item: &syn::ItemUse) {
        if is_public(&item.vis) && (self.is_hidden || item.attrs.iter().any(hides)) {
            self.record_reexports(&item.tree, &self.directory());
        }
    }

    fn visit_field(&mut self, field: &syn::Field) {
        self.record_member(&field.attrs, &field.ident.as_ref().map_or("_".to_owned(), Ident::to_string));
    }

    fn visit_variant(&mut self, variant: &syn::Variant) {
        self.record_member(&variant.attrs, &variant.ident.to_string());
        visit::visit_variant(self, variant);
    }

    fn visit_trait_item_const(&mut self, item: &syn::TraitItemConst) {
        self.record_member(&item.attrs, &item.ident.to_string());
    }

    fn visit_trait_item_fn(&mut self, item: &syn::TraitItemFn) {
        if !INTERNAL_METHODS.iter().any(|name| item.sig.ident == name) {
            self.record_member(&item.attrs, &item.sig.ident.to_string());
        }
    }
}

fn hidden_items(sources: &Sources) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    for (file, text) in sources {
        let is_library = file.iter().nth(1).is_some_and(|directory| directory == "src");
        if is_library && text.contains("doc(hidden)") {
            Collector { sources, file, is_hidden: false, found: &mut found }.collect();
        }
    }
    found
}

#[test]
fn only_released_items_are_hidden_outside_internal() {
    let mut released = BTreeSet::new();
    for line in RELEASED.lines().filter(|line| !line.starts_with('#')) {
        let (file, names) = line.split_once(' ').unwrap();
        released.extend(names.split(' ').map(|name| format!("{file} {name}")));
    }
    let found = hidden_items(&super::sources().into_iter().collect());

    let new = Vec::from_iter(found.difference(&released));
    assert!(
        new.is_empty(),
        "make these `pub(crate)`, or export them only from the crate's `internal`: {new:#?}"
    );
    let moved = Vec::from_iter(released.difference(&found));
    assert!(moved.is_empty(), "hidden_items.txt lists items that are no longer there: {moved:#?}");
}

#[test]
fn an_item_is_hidden_by_its_own_attribute_or_by_that_of_its_module() {
    let library = "#[doc(hidden)] pub mod internal { pub fn exempt() {} }
                   #[doc(hidden)] pub mod module;
                   #[doc(hidden)] pub use private::{Type, moved as renamed};
                   pub struct Shown { #[doc(hidden)] pub field: u8 }
                   impl Shown { #[doc(hidden)] pub fn method() {} pub fn shown() {} }";
    let files = [
        ("a/src/lib.rs", library),
        ("a/src/module.rs", "pub fn inherited() {} pub(crate) fn private() {}"),
        ("a/src/private.rs", "impl Type { pub fn new() {} } impl Other { pub fn new() {} }"),
        ("a/src/private/moved.rs", "pub const REEXPORTED: u8 = 0;"),
    ];
    let sources = Sources::from(files.map(|(file, text)| (file.into(), text.to_owned())));
    let expected = [
        "a/src/lib.rs Shown::method",
        "a/src/lib.rs Type",
        "a/src/lib.rs field",
        "a/src/lib.rs module",
        "a/src/lib.rs renamed",
        "a/src/module.rs inherited",
        "a/src/private.rs Type::new",
        "a/src/private/moved.rs REEXPORTED",
    ];
    assert_eq!(Vec::from_iter(hidden_items(&sources)), expected);
}
