//! CreateTable, DescribeTable, ListTables and DeleteTable.

use serde::{Deserialize, Serialize};

use super::tags::{Tag, tag_map};
use crate::api::api_error::{ApiError, invalid};
use crate::api::arn;
use crate::api::backend::{Backend, BackendError};
use crate::api::request::constraint::Constraints;
use crate::api::request::definition::{
    AttributeDefinition, Definitions, IndexDefinition, KeySchemaElement, Keys, StreamSpecification,
    Throughput, billing,
};
use crate::api::request::on_demand::OnDemandThroughput;
use crate::api::response::description::Description;
use crate::api::response::reply::{Reply, reply, reply_member};
use crate::item::definition::{Settings, TableDefinition};
use crate::item::{Billing, Extras, Index, Projected, TableSchema};

/// The most tables in one response of ListTables.
const MAX_LISTED: i64 = 100;
const MAX_LOCAL: usize = 5;
const MAX_GLOBAL: usize = 20;
/// The most `NonKeyAttributes` in all indexes of a table.
const MAX_PROJECTED: usize = 100;

/// CreateTable's parameters. Those without local meaning (encryption, table class, warm throughput, policy) are ignored.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct CreateRequest {
    table_name: Option<String>,
    attribute_definitions: Option<Vec<AttributeDefinition>>,
    key_schema: Option<Vec<KeySchemaElement>>,
    billing_mode: Option<String>,
    provisioned_throughput: Option<Throughput>,
    on_demand_throughput: Option<OnDemandThroughput>,
    global_secondary_indexes: Option<Vec<IndexDefinition>>,
    local_secondary_indexes: Option<Vec<IndexDefinition>>,
    stream_specification: Option<StreamSpecification>,
    deletion_protection_enabled: Option<bool>,
    tags: Option<Vec<Tag>>,
}

/// The parameters of DescribeTable and DeleteTable.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TableRequest {
    table_name: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ListRequest {
    exclusive_start_table_name: Option<String>,
    limit: Option<i64>,
}

#[derive(Serialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    table_names: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_evaluated_table_name: Option<String>,
}

pub(crate) async fn create_table(backend: &dyn Backend, request: CreateRequest) -> Result<Reply, ApiError> {
    if request.table_name.is_none() {
        return Err(ApiError::validation(
            "The parameter 'TableName' is required but was not present in the request",
        ));
    }
    request.check_fields()?;
    let schema = request.schema()?;
    let name = schema.name.clone();
    let description = backend.create_table(schema).await?;
    tracing::debug!(table = name, "created table");
    reply_member("TableDescription", &Description::of(&description)?.being_created())
}

pub(crate) async fn describe_table(backend: &dyn Backend, request: TableRequest) -> Result<Reply, ApiError> {
    let description = backend.describe_table(&request.name()?).await?;
    reply_member("Table", &Description::of(&description)?)
}

pub(crate) async fn delete_table(backend: &dyn Backend, request: TableRequest) -> Result<Reply, ApiError> {
    let name = request.name()?;
    if backend.describe_table(&name).await?.schema.extras.is_protected {
        return Err(BackendError::protected().into());
    }
    let description = backend.delete_table(&name).await?;
    tracing::debug!(table = description.schema.name, "deleted table");
    reply_member("TableDescription", &Description::of(&description)?.being_deleted())
}

pub(crate) async fn list_tables(backend: &dyn Backend, request: ListRequest) -> Result<Reply, ApiError> {
    let start = request.exclusive_start_table_name.as_deref();
    let mut constraints = Constraints::default();
    if let Some(start) = start {
        constraints.plain_table_name("exclusiveStartTableName", start, 3);
    }
    constraints.between("limit", request.limit, 1, MAX_LISTED);
    constraints.finish()?;
    let limit = usize::try_from(request.limit.unwrap_or(MAX_LISTED)).unwrap_or_default();
    let (table_names, more) = backend.list_tables(start, limit).await?;
    let last_evaluated_table_name = table_names.last().filter(|_| more).cloned();
    reply(&Listed { table_names, last_evaluated_table_name }, None)
}

impl TableRequest {
    pub(crate) fn name(self) -> Result<String, ApiError> {
        let mut constraints = Constraints::default();
        constraints.table_name("tableName", self.table_name.as_deref(), 1);
        constraints.finish()?;
        Ok(arn::table_name(&self.table_name.unwrap_or_default())?.to_owned())
    }
}

impl CreateRequest {
    fn check_fields(&self) -> Result<(), ApiError> {
        let mut constraints = Constraints::default();
        constraints.required("attributeDefinitions", self.attribute_definitions.as_ref());
        constraints.table_name("tableName", self.table_name.as_deref(), 3);
        constraints.one_of("billingMode", self.billing_mode.as_deref(), &["PROVISIONED", "PAY_PER_REQUEST"]);
        KeySchemaElement::check_all(self.key_schema.as_ref(), false, "keySchema", &mut constraints);
        self.definitions().check(&mut constraints);
        if let Some(throughput) = &self.provisioned_throughput {
            throughput.check("provisionedThroughput", &mut constraints);
        }
        let lists = [
            ("localSecondaryIndexes", false, &self.local_secondary_indexes),
            ("globalSecondaryIndexes", true, &self.global_secondary_indexes),
        ];
        for (field, is_global, list) in lists {
            for (position, index) in (1..).zip(list.iter().flatten()) {
                index.check(is_global, &format!("{field}.{position}.member"), &mut constraints);
            }
        }
        if let Some(stream) = &self.stream_specification {
            stream.check(&mut constraints);
        }
        constraints.finish()
    }

    fn definitions(&self) -> Definitions<'_> {
        Definitions(self.attribute_definitions.as_deref().unwrap_or_default())
    }

    fn schema(&self) -> Result<TableSchema, ApiError> {
        let names = self.definitions().names();
        self.definitions().check_distinct()?;
        let billing = billing(self.billing_mode.as_deref(), self.provisioned_throughput.as_ref())?;
        let keys = self.key_schema.as_deref().unwrap_or_default();
        if keys.len() > names.len() {
            return Err(ApiError::validation(
                "Invalid KeySchema: Some index key attribute have no definition",
            ));
        }
        let (hash, range) = self.definitions().keys(keys)?;
        let indexed = self.global_secondary_indexes.is_some() || self.local_secondary_indexes.is_some();
        if names.len() != 1 + range.iter().len() && !indexed {
            return Err(invalid(
                "Number of attributes in KeySchema does not exactly match number of attributes defined in AttributeDefinitions",
            ));
        }
        let name = arn::table_name(self.table_name.as_deref().unwrap_or_default())?.to_owned();
        let mut schema = TableSchema { name, hash, range, billing, extras: Extras::default() };
        if self.local_secondary_indexes.as_ref().is_some_and(|list| !list.is_empty())
            && schema.range.is_none()
        {
            return Err(invalid(
                "Table KeySchema does not have a range key, which is required when specifying a LocalSecondaryIndex",
            ));
        }
        for index in self.local_secondary_indexes.iter().flatten() {
            let keys = index.local_keys(self.definitions())?;
            check_local(&schema, index.index_name.as_deref().unwrap_or_default(), &keys)?;
            let index = index.index(keys)?;
            check_name(&schema, &index)?;
            schema.extras.local.push(index);
        }
        for index in self.global_secondary_indexes.iter().flatten() {
            add_global(&mut schema, index.index(index.global_keys(self.definitions())?)?)?;
        }
        self.check_index_lists(&schema)?;
        if let Some(stream) = &self.stream_specification {
            schema.extras.streams.extend(stream.stream()?);
        }
        schema.extras.tags = tag_map(self.tags.as_deref().unwrap_or_default())?;
        let mut settings = Settings::default();
        if let Some(limits) = &self.on_demand_throughput {
            limits.apply(&mut settings.on_demand, billing, None)?;
        }
        for index in self.global_secondary_indexes.iter().flatten() {
            if let Some(limits) = &index.on_demand_throughput {
                limits.apply(&mut settings.on_demand, billing, index.index_name.as_deref())?;
            }
        }
        schema.extras.is_protected = self.deletion_protection_enabled == Some(true);
        Ok(TableDefinition { schema, settings }.into_stored())
    }

    fn check_index_lists(&self, schema: &TableSchema) -> Result<(), ApiError> {
        let lists = [
            ("LocalSecondaryIndexes", &self.local_secondary_indexes),
            ("GlobalSecondaryIndexes", &self.global_secondary_indexes),
        ];
        if let Some((name, _)) = lists.iter().find(|(_, list)| list.as_ref().is_some_and(Vec::is_empty)) {
            return Err(invalid(format!("List of {name} is empty")));
        }
        if schema.extras.local.len() > MAX_LOCAL {
            return Err(invalid("Number of LocalSecondaryIndexes exceeds per-table limit of 5"));
        }
        let of_indexes: Vec<_> = schema.extras.indexes().flat_map(Index::key_parts).collect();
        let used: Vec<&String> = schema.key_attributes().chain(&of_indexes).map(|key| &key.name).collect();
        let defined = self.definitions().names();
        if defined.iter().any(|name| !used.iter().any(|used| used == name)) {
            return Err(invalid(format!(
                "Some AttributeDefinitions are not used. AttributeDefinitions: [{}], keys used: [{}]",
                defined.join(", "),
                used.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(", ")
            )));
        }
        Ok(())
    }
}

/// A local index has the table's hash key, and a sort key of its own.
fn check_local(schema: &TableSchema, name: &str, (hash, range): &Keys) -> Result<(), ApiError> {
    if range.is_none() {
        return Err(invalid(format!("Index KeySchema does not have a range key for index: {name}")));
    }
    if *hash != schema.hash {
        return Err(invalid(format!(
            "Index KeySchema does not have the same leading hash key as table KeySchema for index: {name}. index hash key: {}, table hash key: {}",
            hash.name, schema.hash.name
        )));
    }
    Ok(())
}

/// Adds a global index, if the table can have it.
pub(crate) fn add_global(schema: &mut TableSchema, index: Index) -> Result<(), ApiError> {
    let (name, on_demand) = (&index.name, schema.billing == Billing::PayPerRequest);
    if on_demand && index.throughput.is_some() {
        return Err(invalid(format!(
            "ProvisionedThroughput should not be specified for index: {name} when BillingMode is PAY_PER_REQUEST"
        )));
    }
    if !on_demand && index.throughput.is_none() {
        return Err(invalid(format!("ProvisionedThroughput is not specified for index: {name}")));
    }
    check_name(schema, &index)?;
    if schema.extras.global.len() == MAX_GLOBAL {
        return Err(invalid("GlobalSecondaryIndex count exceeds the per-table limit of 20"));
    }
    schema.extras.global.push(index);
    let also = |index: &Index| match &index.projected {
        Projected::Also(names) => names.len(),
        Projected::All | Projected::Keys => 0,
    };
    if schema.extras.indexes().map(also).sum::<usize>() > MAX_PROJECTED {
        return Err(invalid(
            "Number of projected attributes across all indexes exceeds the per-table limit of 100",
        ));
    }
    Ok(())
}

/// Rejects an index whose name is taken.
pub(crate) fn check_name(schema: &TableSchema, index: &Index) -> Result<(), ApiError> {
    match schema.extras.index(&index.name) {
        None => Ok(()),
        Some(_) => Err(invalid(format!("Duplicate index name: {}", index.name))),
    }
}
