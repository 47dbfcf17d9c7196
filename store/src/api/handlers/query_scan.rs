//! Query and Scan: pages of at most 1 MB, filtered and projected after they are read.
//!
//! A page ends at its size limit, at `Limit`, or at the end of the range. Filters apply afterwards, so a page may be empty
//! and still have a `LastEvaluatedKey`.

mod composite;
mod index;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::index::{IndexReader, key_after};
use crate::api::api_error::ApiError;
use crate::api::backend::{Backend, Consistency, Page, QueryRange, ScanRange};
use crate::api::request::constraint::Constraints;
use crate::api::request::legacy::{self, Comparisons};
use crate::api::request::parameters::{ParameterSet, check_scalars, consistency, schema};
use crate::api::request::start_key;
use crate::api::response::consumed_capacity::{ConsumedCapacity, Usage};
use crate::api::response::reply::{Reply, reply};
use crate::bugs::Bug;
use crate::expression::{
    Condition, KeyCondition, Placeholders, Projection, parse_condition, parse_projection,
};
use crate::item::json::{RawItem, Wire};
use crate::item::key::PrimaryKey;
use crate::item::{Item, TableSchema};

/// The most bytes of items in a page, before the filter.
const MAX_PAGE: usize = 1024 * 1024;
/// The most segments of a parallel scan.
const MAX_SEGMENTS: i64 = 1_000_000;

const SELECTS: [&str; 4] = ["SPECIFIC_ATTRIBUTES", "COUNT", "ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES"];

/// The parameters of both operations. Each ignores those of the other.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct PageRequest {
    pub(crate) table_name: Option<String>,
    pub(crate) index_name: Option<String>,
    pub(crate) select: Option<String>,
    pub(crate) limit: Option<i32>,
    pub(crate) consistent_read: Option<bool>,
    pub(crate) scan_index_forward: Option<bool>,
    pub(crate) exclusive_start_key: Option<RawItem>,
    pub(crate) segment: Option<i32>,
    pub(crate) total_segments: Option<i32>,
    pub(crate) key_condition_expression: Option<String>,
    pub(crate) filter_expression: Option<String>,
    pub(crate) projection_expression: Option<String>,
    pub(crate) expression_attribute_names: Option<BTreeMap<String, String>>,
    pub(crate) expression_attribute_values: Option<RawItem>,
    pub(crate) return_consumed_capacity: Option<String>,
    pub(crate) key_conditions: Option<Comparisons>,
    pub(crate) query_filter: Option<Comparisons>,
    pub(crate) scan_filter: Option<Comparisons>,
    pub(crate) attributes_to_get: Option<Vec<String>>,
    pub(crate) conditional_operator: Option<String>,
    /// Planted bug `filter-before-limit`: takes the place of `limit`.
    #[serde(skip)]
    pub(crate) most_matches: Option<usize>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct PageResponse<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    items: Option<Wire<'a, [Item]>>,
    count: usize,
    scanned_count: usize,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_evaluated_key: Option<Wire<'a, Item>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    consumed_capacity: Option<ConsumedCapacity>,
}

/// The filter and projection that are applied to a page.
#[derive(Default)]
pub(crate) struct PageFilter {
    pub(crate) filter: Option<Condition>,
    /// The filter's name in the error for naming a key attribute; none if it may do so.
    pub(crate) filter_name: Option<&'static str>,
    pub(crate) projection: Option<Projection>,
    pub(crate) count_only: bool,
}

/// A page after its filter and projection.
pub(crate) struct PageResult {
    pub(crate) items: Vec<Item>,
    /// How many there were before the filter.
    scanned_count: usize,
    /// Where the next page begins, if there may be one.
    pub(crate) last_key: Option<Item>,
    pub(crate) used: Usage,
    pub(crate) partition: String,
}

pub(crate) async fn query(backend: &dyn Backend, mut request: PageRequest) -> Result<Reply, ApiError> {
    request.check_query_fields()?;
    let filter = legacy::filter(request.query_filter.take(), request.conditional_operator.as_deref())?;
    let mut shape = request.shape(filter)?;
    let start = request.exclusive_start_key.take().map(start_key::read).transpose()?;
    let keys = request.key_conditions.take();
    if request.key_condition_expression.is_none() && keys.is_none() {
        return Err(ApiError::validation(
            "Either the KeyConditions or KeyConditionExpression parameter must be specified in the request.",
        ));
    }
    let mut placeholders = request.placeholders()?;
    let keys_by_expression = request.key_condition_expression.as_deref();
    let keys_by_expression = keys_by_expression
        .map(|source| parse_condition("KeyConditionExpression", source, &mut placeholders))
        .transpose()?;
    request.read_expressions(&mut shape, &mut placeholders)?;
    let reads_index = request.index_name.is_some();
    let key_condition = match keys_by_expression {
        Some(condition) => KeyCondition::of_query(condition, reads_index)?,
        None => legacy::key_condition(keys.unwrap_or_default(), reads_index)?,
    };
    let schema = schema(backend, request.table()).await?;
    request.limit_matches(backend, &shape);
    let found = request.query(backend, &schema, &key_condition, &shape, start).await?;
    request.answer(found, &shape)
}

pub(crate) async fn scan(backend: &dyn Backend, mut request: PageRequest) -> Result<Reply, ApiError> {
    request.check_scan_fields()?;
    let filter = request.scan_filter.take();
    let mut shape = request.shape(None)?;
    shape.filter = legacy::filter(filter, request.conditional_operator.as_deref())?;
    let start = request.exclusive_start_key.take().map(start_key::read).transpose()?;
    let segment = request.segment()?;
    let mut placeholders = request.placeholders()?;
    request.read_expressions(&mut shape, &mut placeholders)?;
    let schema = schema(backend, request.table()).await?;
    request.limit_matches(backend, &shape);
    let found = request.scan(backend, &schema, &shape, start, segment).await?;
    request.answer(found, &shape)
}

impl PageRequest {
    /// Reads a page of a Query, or of a PartiQL `SELECT`.
    pub(crate) async fn query(
        &self,
        backend: &dyn Backend,
        schema: &TableSchema,
        key_condition: &KeyCondition,
        shape: &PageFilter,
        start: Option<Item>,
    ) -> Result<PageResult, ApiError> {
        if let Some(index) = IndexReader::of(schema, self)? {
            return index.query(backend, self, key_condition, shape, start).await;
        }
        let start = start.map(|map| start_key::of_table(schema, &map)).transpose()?;
        let (hash, sort) = key_condition.for_schema(schema)?;
        let start = start.map(|start| start_key::of_query(schema, start, &hash, &sort)).transpose()?;
        shape.check_filter_of_query(|name| schema.is_key(name))?;
        shape.check_scalars(schema)?;
        let consistency = consistency(self.consistent_read);
        let range = QueryRange {
            table: schema.name.clone(),
            hash,
            sort,
            forward: self.scan_index_forward != Some(false),
            start,
            max_bytes: MAX_PAGE,
            max_items: self.max_items(),
        };
        let partition =
            backend.partition_of(&range.table, &PrimaryKey { hash: range.hash.clone(), range: None });
        let mut page =
            backend.query(range, consistency).await.map_err(|error| ApiError::from(error).at(partition))?;
        // Without a sort key there is at most one item, and so no next page.
        page.more = schema.range.is_some() && self.has_more(&page);
        PageResult::new(self, page, schema, shape, consistency)
    }

    /// Reads a page of a Scan, or of a PartiQL `SELECT`.
    pub(crate) async fn scan(
        &self,
        backend: &dyn Backend,
        schema: &TableSchema,
        shape: &PageFilter,
        start: Option<Item>,
        segment: Option<(u32, u32)>,
    ) -> Result<PageResult, ApiError> {
        if let Some(index) = IndexReader::of(schema, self)? {
            return index.scan(backend, self, shape, start, segment).await;
        }
        let start = start.map(|map| start_key::of_scan(schema, &map, segment)).transpose()?;
        shape.check_scalars(schema)?;
        let consistency = consistency(self.consistent_read);
        let (table, max_items) = (schema.name.clone(), self.max_items());
        let range = ScanRange { table, start, segment, max_bytes: MAX_PAGE, max_items };
        let mut page = backend.scan(range, consistency).await?;
        page.more = self.has_more(&page);
        PageResult::new(self, page, schema, shape, consistency)
    }

    fn table(&self) -> &str {
        self.table_name.as_deref().unwrap_or_default()
    }

    fn check_query_fields(&self) -> Result<(), ApiError> {
        let mut constraints = self.constraints();
        constraints.one_of("select", self.select.as_deref(), &SELECTS);
        legacy::constrain(&mut constraints, "queryFilter", self.query_filter.as_ref());
        legacy::constrain(&mut constraints, "keyConditions", self.key_conditions.as_ref());
        constraints.finish()?;
        // Query's own wording, unlike Scan's
        if self.limit.is_some_and(|limit| limit < 1) {
            return Err(ApiError::validation(
                "1 validation error detected: Value at 'Limit' failed to satisfy constraint: Member must have value greater than or equal to 1",
            ));
        }
        let legacy = [
            ("AttributesToGet", self.attributes_to_get.is_some()),
            ("QueryFilter", self.query_filter.is_some()),
            ("ConditionalOperator", self.conditional_operator.is_some()),
            // `KeyConditions` may be mixed with expressions, except `KeyConditionExpression`.
            ("KeyConditions", self.key_conditions.is_some() && self.key_condition_expression.is_some()),
        ];
        let expressions = [
            ("ProjectionExpression", self.projection_expression.is_some()),
            ("FilterExpression", self.filter_expression.is_some()),
            ("KeyConditionExpression", self.key_condition_expression.is_some()),
        ];
        self.check_given(&expressions, &legacy)
    }

    fn check_scan_fields(&self) -> Result<(), ApiError> {
        let mut constraints = self.constraints();
        constraints.between("limit", self.limit.map(i64::from), 1, i64::MAX);
        constraints.one_of("select", self.select.as_deref(), &SELECTS);
        constraints.between("segment", self.segment.map(i64::from), 0, MAX_SEGMENTS - 1);
        constraints.between("totalSegments", self.total_segments.map(i64::from), 1, MAX_SEGMENTS);
        legacy::constrain(&mut constraints, "scanFilter", self.scan_filter.as_ref());
        constraints.finish()?;
        let legacy = [
            ("AttributesToGet", self.attributes_to_get.is_some()),
            ("ScanFilter", self.scan_filter.is_some()),
            ("ConditionalOperator", self.conditional_operator.is_some()),
        ];
        let expressions = [
            ("ProjectionExpression", self.projection_expression.is_some()),
            ("FilterExpression", self.filter_expression.is_some()),
        ];
        self.check_given(&expressions, &legacy)
    }

    fn constraints(&self) -> Constraints {
        let mut constraints = Constraints::default();
        constraints.consumed_capacity(self.return_consumed_capacity.as_deref());
        constraints.table_name("tableName", self.table_name.as_deref(), 1);
        constraints.index_name("indexName", self.index_name.as_deref());
        constraints.one_of("conditionalOperator", self.conditional_operator.as_deref(), &["OR", "AND"]);
        legacy::constrain_attributes(&mut constraints, "attributesToGet", self.attributes_to_get.as_ref());
        constraints
    }

    fn check_given(
        &self,
        expressions: &[(&'static str, bool)],
        legacy: &[(&'static str, bool)],
    ) -> Result<(), ApiError> {
        ParameterSet { expressions, legacy }
            .check(self.expression_attribute_names.is_some(), self.expression_attribute_values.is_some())?;
        self.check_select()
    }

    /// Checks that `Select` agrees with the projection parameters.
    fn check_select(&self) -> Result<(), ApiError> {
        let by = match (&self.projection_expression, &self.attributes_to_get) {
            (Some(_), _) => Some("ProjectionExpression"),
            (None, Some(_)) => Some("AttributesToGet"),
            (None, None) => None,
        };
        let wrong = match (self.select.as_deref(), by) {
            (Some("COUNT"), Some(by)) => {
                format!("Cannot specify the {by} when choosing to get only the Count")
            }
            (Some(all @ ("ALL_ATTRIBUTES" | "ALL_PROJECTED_ATTRIBUTES")), Some(by)) => {
                format!("Cannot specify the {by} when choosing to get {all}")
            }
            (Some("SPECIFIC_ATTRIBUTES"), None) => {
                "Must specify the AttributesToGet or ProjectionExpression when choosing to get SPECIFIC_ATTRIBUTES".to_owned()
            }
            (Some("ALL_PROJECTED_ATTRIBUTES"), None) if self.index_name.is_none() => {
                "One or more parameter values were invalid: ALL_PROJECTED_ATTRIBUTES can be used only when Querying using an IndexName".to_owned()
            }
            _ => return Ok(()),
        };
        Err(ApiError::validation(wrong))
    }

    fn segment(&self) -> Result<Option<(u32, u32)>, ApiError> {
        let (segment, total) = match (self.segment, self.total_segments) {
            (None, None) => return Ok(None),
            (Some(_), None) => {
                return Err(ApiError::validation(
                    "The TotalSegments parameter is required but was not present in the request when Segment parameter is present",
                ));
            }
            (None, Some(_)) => {
                return Err(ApiError::validation(
                    "The Segment parameter is required but was not present in the request when parameter TotalSegments is present",
                ));
            }
            (Some(segment), Some(total)) => (segment, total),
        };
        if segment >= total {
            return Err(ApiError::validation(format!(
                "The Segment parameter is zero-based and must be less than parameter TotalSegments: Segment: {segment} is not less than TotalSegments: {total}"
            )));
        }
        // both were checked to be within 0..=1,000,000
        Ok(u32::try_from(segment).ok().zip(u32::try_from(total).ok()))
    }

    /// The filter and projection from the legacy parameters.
    fn shape(&self, filter: Option<Condition>) -> Result<PageFilter, ApiError> {
        let projection = self.attributes_to_get.as_deref().map(legacy::projection).transpose()?;
        let count_only = self.select.as_deref() == Some("COUNT");
        Ok(PageFilter { filter, filter_name: Some("QueryFilter"), projection, count_only })
    }

    fn placeholders(&mut self) -> Result<Placeholders, ApiError> {
        let (names, values) =
            (self.expression_attribute_names.take(), self.expression_attribute_values.take());
        Ok(Placeholders::new(names, values)?)
    }

    /// Parses the filter and projection expressions, which are the last to use placeholders.
    fn read_expressions(
        &self,
        shape: &mut PageFilter,
        placeholders: &mut Placeholders,
    ) -> Result<(), ApiError> {
        if let Some(source) = &self.filter_expression {
            shape.filter = Some(parse_condition("FilterExpression", source, placeholders)?);
            shape.filter_name = Some("Filter Expression");
        }
        if let Some(source) = &self.projection_expression {
            shape.projection = Some(parse_projection(source, placeholders)?);
        }
        Ok(placeholders.all_used()?)
    }

    /// Planted bug `filter-before-limit`: applies `Limit` to the items that match.
    fn limit_matches(&mut self, backend: &dyn Backend, shape: &PageFilter) {
        let has_bug = || backend.bugs().has(Bug::FilterBeforeLimit);
        if shape.filter.is_some() && has_bug() {
            self.most_matches = self.limit.take().and_then(|limit| usize::try_from(limit).ok());
        }
    }

    fn max_items(&self) -> usize {
        self.limit.and_then(|limit| usize::try_from(limit).ok()).unwrap_or(usize::MAX)
    }

    /// Whether there may be another page. As in DynamoDB, that holds even if `Limit` ends this one at the last item.
    fn has_more(&self, page: &Page) -> bool {
        page.more || page.items.len() == self.max_items()
    }

    fn answer(&self, found: PageResult, shape: &PageFilter) -> Result<Reply, ApiError> {
        let answer = PageResponse {
            items: (!shape.count_only).then_some(Wire(found.items.as_slice())),
            count: found.items.len(),
            scanned_count: found.scanned_count,
            last_evaluated_key: found.last_key.as_ref().map(Wire),
            consumed_capacity: found.used.shown(self.return_consumed_capacity.as_deref(), self.table()),
        };
        reply(&answer, Some(found.partition))
    }
}

impl PageResult {
    fn new(
        request: &PageRequest,
        mut page: Page,
        schema: &TableSchema,
        shape: &PageFilter,
        consistency: Consistency,
    ) -> Result<Self, ApiError> {
        if let (Some(most), Some(filter)) = (request.most_matches, &shape.filter) {
            let mut matches = (0..page.items.len()).filter(|at| filter.holds(&page.items[*at]));
            if let Some(last) = matches.nth(most.saturating_sub(1)) {
                page.more |= last + 1 < page.items.len();
                page.items.truncate(last + 1);
            }
        }
        let last = page.items.last().filter(|_| page.more);
        let used = Usage::by_page(schema, request.index_name.as_deref(), &page.items, consistency);
        Ok(Self {
            scanned_count: page.items.len(),
            used,
            last_key: last.map(|item| key_after(schema, request.index_name.as_deref(), item)),
            items: page.items.into_iter().filter_map(|item| shape.apply(item)).collect(),
            partition: page.partition,
        })
    }
}

impl PageFilter {
    fn apply(&self, item: Item) -> Option<Item> {
        if self.filter.as_ref().is_some_and(|filter| !filter.holds(&item)) {
            return None;
        }
        match &self.projection {
            Some(projection) => Some(projection.apply(&item)),
            None => Some(item),
        }
    }

    fn check_scalars(&self, schema: &TableSchema) -> Result<(), ApiError> {
        let mut paths = Vec::new();
        if let Some(filter) = &self.filter {
            filter.paths(&mut paths);
        }
        check_scalars(schema, self.projection.iter().flat_map(|projection| &projection.0).chain(paths))
    }

    /// A query's filter may not name key attributes: those belong into the key condition.
    fn check_filter_of_query(&self, is_key: impl Fn(&str) -> bool) -> Result<(), ApiError> {
        let (Some(filter), Some(name)) = (&self.filter, self.filter_name) else { return Ok(()) };
        let mut paths = Vec::new();
        filter.paths(&mut paths);
        match paths.iter().find(|path| is_key(&path.root)) {
            None => Ok(()),
            Some(path) => Err(ApiError::validation(format!(
                "{name} can only contain non-primary key attributes: Primary key attribute: {}",
                path.root
            ))),
        }
    }
}
