//! Query and Scan of a secondary index.
//!
//! An index entry has the index's keys and the table's, and a start key needs both. A local index can return the whole item,
//! which is in the same partition; a global one only the projected attributes.

use std::ops::RangeBounds;

use super::{MAX_PAGE, PageFilter, PageRequest, PageResult, composite};
use crate::api::api_error::{ApiError, invalid};
use crate::api::backend::{Backend, IndexRange};
use crate::api::request::parameters::consistency;
use crate::api::request::start_key;
use crate::compile_time::collect_tree::CollectTree;
use crate::expression::KeyCondition;
use crate::item::key::{KeyRange, KeyValue, resume_at, segment_range};
use crate::item::{Index, Item, Projected, SchemaMismatch, TableSchema};

/// An index that a request reads.
pub(super) struct IndexReader<'a> {
    schema: &'a TableSchema,
    index: &'a Index,
    is_global: bool,
}

impl<'a> IndexReader<'a> {
    /// The index that a request names, if it names one.
    pub(super) fn of(schema: &'a TableSchema, request: &PageRequest) -> Result<Option<Self>, ApiError> {
        let Some(name) = &request.index_name else { return Ok(None) };
        let Some(index) = schema.extras.index(name) else {
            let message = format!("The table does not have the specified index: {name}");
            return Err(ApiError::validation(message));
        };
        let is_global = schema.extras.is_global(index);
        if is_global && request.consistent_read == Some(true) {
            let message = "Consistent reads are not supported on global secondary indexes";
            return Err(ApiError::validation(message));
        }
        if !index.is_ready {
            let message = format!("Cannot read from backfilling global secondary index: {name}");
            return Err(ApiError::validation(message));
        }
        Ok(Some(Self { schema, index, is_global }))
    }

    pub(super) async fn query(
        &self,
        backend: &dyn Backend,
        request: &PageRequest,
        condition: &KeyCondition,
        shape: &PageFilter,
        start: Option<Item>,
    ) -> Result<PageResult, ApiError> {
        if let Some(start) = &start {
            self.check_own(start)?;
        }
        let (hash, sort) = if self.index.is_composite() {
            composite::select(condition, self.index)?
        } else {
            // The table's schema with the index's keys.
            let (hash, range) = (self.index.hash.clone(), self.index.range.clone());
            condition.for_schema(&TableSchema { hash, range, ..self.schema.clone() })?
        };
        let mut keys = Index::storage_range(&hash, &sort);
        let forward = request.scan_index_forward != Some(false);
        if let Some(start) = start {
            let at = self.key_of(&start)?;
            let own = self.index.hash.value_in(&start);
            let fits = own.as_ref().is_some_and(|own| Index::storage_range(own, &sort).contains(&at));
            start_key::check_in_query(&sort, fits, own.as_ref() == Some(&hash))?;
            keys = resume_at(keys, at, forward);
        }
        shape.check_filter_of_query(|name| self.index.is_key(name))?;
        self.read(backend, request, shape, keys, forward).await
    }

    pub(super) async fn scan(
        &self,
        backend: &dyn Backend,
        request: &PageRequest,
        shape: &PageFilter,
        start: Option<Item>,
        segment: Option<(u32, u32)>,
    ) -> Result<PageResult, ApiError> {
        let (segment, total) = segment.unwrap_or((0, 1));
        let mut keys = segment_range(segment, total);
        if let Some(start) = start {
            self.check_own(&start)?;
            self.shows_more(request, shape)?;
            keys = resume_at(keys, self.key_of(&start)?, true);
        }
        self.read(backend, request, shape, keys, true).await
    }

    async fn read(
        &self,
        backend: &dyn Backend,
        request: &PageRequest,
        shape: &PageFilter,
        keys: KeyRange,
        forward: bool,
    ) -> Result<PageResult, ApiError> {
        let whole = self.shows_more(request, shape)?;
        shape.check_scalars(self.schema)?;
        let consistency = consistency(request.consistent_read);
        let range = IndexRange {
            table: self.schema.name.clone(),
            index: self.index.id,
            keys,
            whole,
            forward,
            max_bytes: MAX_PAGE,
            max_items: request.max_items(),
        };
        let mut page = backend.index(range, consistency).await?;
        page.more = request.has_more(&page);
        PageResult::new(request, page, self.schema, shape, consistency)
    }

    /// Whether the request needs attributes that the index does not project.
    fn shows_more(&self, request: &PageRequest, shape: &PageFilter) -> Result<bool, ApiError> {
        let also = match &self.index.projected {
            Projected::All => return Ok(false),
            Projected::Keys => &[][..],
            Projected::Also(names) => names,
        };
        let name = &self.index.name;
        let wants_all = request.select.as_deref() == Some("ALL_ATTRIBUTES");
        if wants_all && self.is_global {
            return Err(invalid(format!(
                "Select type ALL_ATTRIBUTES is not supported for global secondary index {name} because its projection type is not ALL"
            )));
        }
        let is_key = |attribute: &String| self.schema.is_key(attribute) || self.index.is_key(attribute);
        let asked = shape.projection.iter().flat_map(|projection| &projection.0).map(|path| &path.root);
        let missing: Vec<&str> =
            asked.filter(|root| !is_key(root) && !also.contains(root)).map(String::as_str).collect();
        if !missing.is_empty() && self.is_global {
            let missing = missing.join(", ");
            return Err(invalid(format!("Global secondary index {name} does not project [{missing}]")));
        }
        Ok(wants_all || !missing.is_empty())
    }

    /// A starting key has the keys of the index and those of the table, and nothing else.
    fn check_own(&self, start: &Item) -> Result<(), ApiError> {
        let wrong = || ApiError::validation("The provided starting key is invalid");
        let own = self.index.key_parts();
        let others = self.schema.key_attributes().filter(|key| !own.contains(key));
        if start.len() != own.len() + others.count() {
            return Err(wrong());
        }
        for attribute in &own {
            let value = start.get(&attribute.name).ok_or_else(wrong)?;
            if KeyValue::from_attribute(value).is_none_or(|key| key.kind() != attribute.kind) {
                return Err(SchemaMismatch::NotTheKey.into());
            }
        }
        Ok(())
    }

    /// The storage key of the entry that a starting key names.
    fn key_of(&self, start: &Item) -> Result<Vec<u8>, ApiError> {
        let entry = self.schema.entry_of_any_size(self.index, start);
        entry.map(|(key, _)| key).ok_or_else(|| {
            let why = SchemaMismatch::NotTheKey;
            ApiError::validation(format!("The provided starting key is invalid: {why}"))
        })
    }
}

/// The key after which the next page begins: that of the item, and that in the index if one is read.
pub(super) fn key_after(schema: &TableSchema, index: Option<&str>, last: &Item) -> Item {
    let index = index.and_then(|name| schema.extras.index(name));
    let of_index = index.map(Index::key_parts).unwrap_or_default();
    let keys = schema.key_attributes().chain(&of_index);
    keys.filter_map(|key| Some((key.name.clone(), last.get(&key.name)?.clone()))).collect_tree()
}
