//! The parts of a table's definition in requests and responses: attributes, keys, indexes and capacity.
//!
//! Violations in single fields are reported first, together ([`Constraints`]). Then the combinations are checked, in
//! DynamoDB's order.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::constraint::Constraints;
use super::on_demand::OnDemandThroughput;
use crate::api::api_error::{ApiError, invalid};
use crate::item::composite::MAX_PARTS;
use crate::item::key::{KeyAttribute, KeyType};
use crate::item::{Billing, Index, Projected, Stream, View};

/// The most capacity units that a table can be given.
pub(crate) const MAX_CAPACITY: i64 = 1_000_000_000_000;
/// The most `NonKeyAttributes` of an index.
const MAX_ALSO: usize = 20;

const FIRST_NOT_HASH: &str = "The first KeySchemaElement is not a HASH key type";

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct AttributeDefinition {
    pub(crate) attribute_name: Option<String>,
    pub(crate) attribute_type: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct KeySchemaElement {
    pub(crate) attribute_name: Option<String>,
    pub(crate) key_type: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename = "ProvisionedThroughput", rename_all = "PascalCase", default)]
pub(crate) struct Throughput {
    pub(crate) read_capacity_units: Option<i64>,
    pub(crate) write_capacity_units: Option<i64>,
}

/// An index, as CreateTable and UpdateTable are given it.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename = "GlobalSecondaryIndex", rename_all = "PascalCase", default)]
pub(crate) struct IndexDefinition {
    pub(crate) index_name: Option<String>,
    key_schema: Option<Vec<KeySchemaElement>>,
    projection: Option<ProjectionDefinition>,
    provisioned_throughput: Option<Throughput>,
    pub(crate) on_demand_throughput: Option<OnDemandThroughput>,
}

#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename = "Projection", rename_all = "PascalCase", default)]
pub(crate) struct ProjectionDefinition {
    projection_type: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    non_key_attributes: Option<Vec<String>>,
}

/// Whether a table has a stream, and what its records show.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct StreamSpecification {
    stream_enabled: Option<bool>,
    stream_view_type: Option<String>,
}

/// The hash key and the sort key of a table or an index.
pub(crate) type Keys = (KeyAttribute, Option<KeyAttribute>);

/// All attributes that a request defines.
#[derive(Clone, Copy)]
pub(crate) struct Definitions<'a>(pub(crate) &'a [AttributeDefinition]);

fn wrong_keys(text: &str) -> ApiError {
    ApiError::validation(format!("Invalid KeySchema: {text}"))
}

/// The first element that equals an earlier one.
fn repeated<T: Ord>(all: &[T]) -> Option<&T> {
    let mut seen = BTreeSet::new();
    all.iter().find(|one| !seen.insert(*one))
}

impl AttributeDefinition {
    pub(crate) fn of(key: &KeyAttribute) -> Self {
        Self { attribute_name: Some(key.name.clone()), attribute_type: Some(key.kind.name().to_owned()) }
    }
}

impl KeySchemaElement {
    /// The keys of a table or an index, hash first.
    pub(crate) fn all<'a>(keys: impl Iterator<Item = &'a KeyAttribute>) -> Vec<Self> {
        let elements = |(key, kind): (&KeyAttribute, &str)| {
            let element = |part: &KeyAttribute| Self {
                attribute_name: Some(part.name.clone()),
                key_type: Some(kind.to_owned()),
            };
            key.parts().iter().map(element).collect::<Vec<_>>()
        };
        keys.zip(["HASH", "RANGE"]).flat_map(elements).collect()
    }

    fn is(&self, kind: &str) -> bool {
        self.key_type.as_deref() == Some(kind)
    }

    fn shown(&self) -> String {
        let text = |value: &Option<String>| value.clone().unwrap_or_else(|| "null".to_owned());
        let (name, kind) = (text(&self.attribute_name), text(&self.key_type));
        format!("KeySchemaElement(attributeName={name}, keyType={kind})")
    }

    /// Checks the fields of a key schema that must be there. Only a global index has multi-attribute keys.
    pub(crate) fn check_all(
        keys: Option<&Vec<Self>>,
        is_global: bool,
        field: &str,
        constraints: &mut Constraints,
    ) {
        constraints.required(field, keys);
        let Some(keys) = keys else { return };
        let shown = || format!("[{}]", keys.iter().map(Self::shown).collect::<Vec<_>>().join(", "));
        let most = if is_global { 2 * MAX_PARTS } else { 2 };
        constraints.size(field, keys.len(), 1..=most, shown);
        for (index, key) in keys.iter().enumerate() {
            let field = |name| format!("{field}.{}.member.{name}", index + 1);
            constraints.required(&field("attributeName"), key.attribute_name.as_ref());
            constraints.length(&field("attributeName"), key.attribute_name.as_deref(), 1);
            constraints.required(&field("keyType"), key.key_type.as_ref());
            constraints.one_of(&field("keyType"), key.key_type.as_deref(), &["HASH", "RANGE"]);
        }
    }
}

impl Throughput {
    pub(crate) fn check(&self, field: &str, constraints: &mut Constraints) {
        let units = [
            ("readCapacityUnits", self.read_capacity_units),
            ("writeCapacityUnits", self.write_capacity_units),
        ];
        for (name, value) in units {
            let field = format!("{field}.{name}");
            constraints.required(&field, value.as_ref());
            constraints.between(&field, value, 1, i64::MAX);
        }
    }

    /// Read and write units, neither missing nor negative: the fields were checked.
    pub(crate) fn units(&self) -> Result<(u64, u64), ApiError> {
        let units = |name: &str, value: Option<i64>| match value.unwrap_or_default() {
            value if value > MAX_CAPACITY => {
                Err(ApiError::validation(format!("Given value {value} for {name} is out of bounds")))
            }
            value => Ok(u64::try_from(value).unwrap_or_default()),
        };
        let read = units("ReadCapacityUnits", self.read_capacity_units)?;
        Ok((read, units("WriteCapacityUnits", self.write_capacity_units)?))
    }
}

impl StreamSpecification {
    pub(crate) fn check(&self, constraints: &mut Constraints) {
        constraints.required("streamSpecification.streamEnabled", self.stream_enabled.as_ref());
        let views = ["NEW_IMAGE", "OLD_IMAGE", "NEW_AND_OLD_IMAGES", "KEYS_ONLY"];
        constraints.one_of("streamSpecification.streamViewType", self.stream_view_type.as_deref(), &views);
    }

    /// The stream that is asked for, if one is.
    pub(crate) fn stream(&self) -> Result<Option<Stream>, ApiError> {
        let view = match (self.stream_enabled, self.stream_view_type.as_deref()) {
            (Some(true), Some("KEYS_ONLY")) => View::Keys,
            (Some(true), Some("NEW_IMAGE")) => View::New,
            (Some(true), Some("OLD_IMAGE")) => View::Old,
            (Some(true), Some(_)) => View::Both,
            (Some(true), None) => {
                return Err(invalid("StreamViewType must be specified when StreamEnabled is true"));
            }
            (_, Some(_)) => {
                return Err(invalid("StreamViewType cannot be specified when StreamEnabled is false"));
            }
            (_, None) => return Ok(None),
        };
        Ok(Some(Stream { id: 0, created_ms: 0, view, is_on: true }))
    }
}

impl ProjectionDefinition {
    pub(crate) fn of(projected: &Projected) -> Self {
        let (kind, non_key_attributes) = match projected {
            Projected::All => ("ALL", None),
            Projected::Keys => ("KEYS_ONLY", None),
            Projected::Also(names) => ("INCLUDE", Some(names.clone())),
        };
        Self { projection_type: Some(kind.to_owned()), non_key_attributes }
    }

    fn projected(&self) -> Result<Projected, ApiError> {
        let kind = self.projection_type.as_deref();
        match (kind, &self.non_key_attributes) {
            (None, _) => Err(invalid("Unknown ProjectionType: null")),
            (Some("INCLUDE"), Some(names)) => match repeated(names) {
                Some(name) => Err(invalid(format!("Duplicate attribute name in NonKeyAttributes: {name}"))),
                None => Ok(Projected::Also(names.clone())),
            },
            (Some("INCLUDE"), None) => {
                Err(invalid("ProjectionType is INCLUDE, but NonKeyAttributes is not specified"))
            }
            (Some(kind), Some(_)) => {
                Err(invalid(format!("ProjectionType is {kind}, but NonKeyAttributes is specified")))
            }
            (Some("ALL"), None) => Ok(Projected::All),
            (Some(_), None) => Ok(Projected::Keys),
        }
    }
}

impl IndexDefinition {
    pub(crate) fn check(&self, is_global: bool, field: &str, constraints: &mut Constraints) {
        let at = |name: &str| format!("{field}.{name}");
        constraints.required(&at("indexName"), self.index_name.as_ref());
        constraints.index_name(&at("indexName"), self.index_name.as_deref());
        KeySchemaElement::check_all(self.key_schema.as_ref(), is_global, &at("keySchema"), constraints);
        constraints.required(&at("projection"), self.projection.as_ref());
        if let Some(projection) = &self.projection {
            let kinds = ["ALL", "INCLUDE", "KEYS_ONLY"];
            constraints.one_of(
                &at("projection.projectionType"),
                projection.projection_type.as_deref(),
                &kinds,
            );
            if let Some(names) = &projection.non_key_attributes {
                let shown = || format!("[{}]", names.join(", "));
                constraints.size(&at("projection.nonKeyAttributes"), names.len(), 1..=MAX_ALSO, shown);
            }
        }
        if let Some(throughput) = &self.provisioned_throughput {
            throughput.check(&at("provisionedThroughput"), constraints);
        }
    }

    pub(crate) fn local_keys(&self, definitions: Definitions<'_>) -> Result<Keys, ApiError> {
        definitions.keys(self.key_schema.as_deref().unwrap_or_default())
    }

    /// The keys of a global index, each of which may have several attributes.
    pub(crate) fn global_keys(&self, definitions: Definitions<'_>) -> Result<Keys, ApiError> {
        let keys = self.key_schema.as_deref().unwrap_or_default();
        let attributes = definitions.attributes(keys)?;
        let hashes = keys.iter().take_while(|key| key.is("HASH")).count();
        let (hash, range) = attributes.split_at(hashes);
        let key = KeyAttribute::of_parts(hash).ok_or_else(|| wrong_keys(FIRST_NOT_HASH))?;
        if keys[hashes..].iter().any(|key| key.is("HASH")) {
            return Err(wrong_keys(
                "All HASH key attributes must precede RANGE key attributes in the KeySchema",
            ));
        }
        for (kind, parts) in [("HASH", hash), ("RANGE", range)] {
            if parts.len() > MAX_PARTS {
                let text =
                    format!("The KeySchema exceeds the maximum allowed number of {kind} key attributes");
                return Err(wrong_keys(&text));
            }
        }
        Ok((key, KeyAttribute::of_parts(range)))
    }

    /// An index with these keys that needs no backfill.
    pub(crate) fn index(&self, (hash, range): Keys) -> Result<Index, ApiError> {
        Ok(Index {
            id: 0,
            name: self.index_name.clone().unwrap_or_default(),
            hash,
            range,
            projected: self.projection.clone().unwrap_or_default().projected()?,
            throughput: self.units()?,
            is_ready: true,
        })
    }

    /// The provisioned read and write units, if they are given.
    pub(crate) fn units(&self) -> Result<Option<(u64, u64)>, ApiError> {
        self.provisioned_throughput.as_ref().map(Throughput::units).transpose()
    }
}

impl<'a> Definitions<'a> {
    pub(crate) fn check(self, constraints: &mut Constraints) {
        for (index, definition) in self.0.iter().enumerate() {
            let field = |name| format!("attributeDefinitions.{}.member.{name}", index + 1);
            constraints.required(&field("attributeName"), definition.attribute_name.as_ref());
            constraints.length(&field("attributeName"), definition.attribute_name.as_deref(), 1);
            constraints.required(&field("attributeType"), definition.attribute_type.as_ref());
            let kind = definition.attribute_type.as_deref();
            constraints.one_of(&field("attributeType"), kind, &["B", "N", "S"]);
        }
    }

    pub(crate) fn names(self) -> Vec<&'a str> {
        self.0.iter().filter_map(|definition| definition.attribute_name.as_deref()).collect()
    }

    /// Rejects two definitions of one attribute.
    pub(crate) fn check_distinct(self) -> Result<(), ApiError> {
        match repeated(&self.names()) {
            Some(name) => Err(invalid(format!("Duplicate AttributeName in AttributeDefinitions: {name}"))),
            None => Ok(()),
        }
    }

    /// The hash key and the range key, checked against their definitions and each other.
    pub(crate) fn keys(self, keys: &[KeySchemaElement]) -> Result<Keys, ApiError> {
        let mut attributes = self.attributes(keys)?.into_iter();
        let (Some(hash), true) = (attributes.next(), keys.first().is_some_and(|key| key.is("HASH"))) else {
            return Err(wrong_keys(FIRST_NOT_HASH));
        };
        if keys.get(1).is_some_and(|key| !key.is("RANGE")) {
            return Err(wrong_keys("The second KeySchemaElement is not a RANGE key type"));
        }
        Ok((hash, attributes.next()))
    }

    /// The attributes of a key schema, which must be defined and distinct.
    fn attributes(self, keys: &[KeySchemaElement]) -> Result<Vec<KeyAttribute>, ApiError> {
        let names: Vec<&str> = keys.iter().filter_map(|key| key.attribute_name.as_deref()).collect();
        let attributes: Option<Vec<_>> = keys.iter().map(|key| self.key(key)).collect();
        let Some(attributes) = attributes else {
            return Err(invalid(format!(
                "Some index key attributes are not defined in AttributeDefinitions. Keys: [{}], AttributeDefinitions: [{}]",
                names.join(", "),
                self.names().join(", "),
            )));
        };
        if repeated(&names).is_some() {
            return Err(ApiError::validation(
                "Both the Hash Key and the Range Key element in the KeySchema have the same name",
            ));
        }
        Ok(attributes)
    }

    /// A key attribute with its type; none when it is not defined.
    fn key(self, key: &KeySchemaElement) -> Option<KeyAttribute> {
        let name = key.attribute_name.clone()?;
        let definition =
            self.0.iter().find(|definition| definition.attribute_name.as_ref() == Some(&name))?;
        let kind = match definition.attribute_type.as_deref()? {
            "S" => KeyType::S,
            "N" => KeyType::N,
            "B" => KeyType::B,
            _ => return None,
        };
        Some(KeyAttribute { name, kind })
    }
}

/// The billing mode that a request specifies.
pub(crate) fn billing(mode: Option<&str>, throughput: Option<&Throughput>) -> Result<Billing, ApiError> {
    match (mode, throughput) {
        (Some("PAY_PER_REQUEST"), None) => Ok(Billing::PayPerRequest),
        (Some("PAY_PER_REQUEST"), Some(_)) => Err(invalid(
            "Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode is PAY_PER_REQUEST",
        )),
        (_, Some(asked)) => {
            let (read, write) = asked.units()?;
            Ok(Billing::Provisioned { read, write })
        }
        (_, None) => Err(invalid(
            "ReadCapacityUnits and WriteCapacityUnits must both be specified when BillingMode is PROVISIONED",
        )),
    }
}
