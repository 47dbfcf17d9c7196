//! Items, placeholders and a table to test expressions with.

use growler_store::expression::{KeyCondition, KeyConditionError, Placeholders, parse_condition};
use growler_store::item::json::{RawItem, check_item};
use growler_store::item::key::{KeyAttribute, KeyType};
use growler_store::item::{Billing, Extras, Item, TableSchema};

pub(crate) fn raw(json: &str) -> RawItem {
    serde_json::from_str(json).unwrap()
}

pub(crate) fn item(json: &str) -> Item {
    check_item(raw(json)).unwrap()
}

pub(crate) fn parse_key_condition(
    source: &str,
    placeholders: &mut Placeholders,
) -> Result<KeyCondition, KeyConditionError> {
    KeyCondition::of(parse_condition("KeyConditionExpression", source, placeholders)?)
}

/// Placeholders for the tests: `#n` is `name`, `#dot` is `a.b`, `#_under` is `_under`, and a value of each kind.
pub(crate) fn placeholders() -> Placeholders {
    let names = [("#n", "name"), ("#dot", "a.b"), ("#_under", "_under")];
    let names = names.map(|(key, name)| (key.to_owned(), name.to_owned())).into();
    let values = raw(
        r#"{":one":{"N":"1"},":two":{"N":"2"},":five":{"N":"5"},":s":{"S":"abc"},":ab":{"S":"ab"},":b":{"B":"AAE="},
            ":t":{"BOOL":true},":null":{"NULL":true},":list":{"L":[{"N":"9"}]},":map":{"M":{}},":ss":{"SS":["x"]},
            ":ns":{"NS":["1"]},":N":{"S":"N"},":Q":{"S":"Q"},":e":{"L":[]}}"#,
    );
    Placeholders::new(Some(names), Some(values)).unwrap()
}

pub(crate) fn subject() -> Item {
    item(
        r#"{"pk":{"S":"k"},"n":{"N":"1"},"m":{"M":{"x":{"L":[{"S":"a"},{"M":{"y":{"N":"2"}}}]}}},"str":{"S":"abcd"},
            "bin":{"B":"AAECAw=="},"tags":{"SS":["x","y"]},"nums":{"NS":["1","2"]},"l":{"L":[{"N":"1"},{"N":"2"},{"N":"3"}]},
            "yes":{"BOOL":true},"name":{"S":"Ann"},"a.b":{"N":"7"},"_under":{"S":"abc"},"uni":{"S":"grün"}}"#,
    )
}

pub(crate) fn schema() -> TableSchema {
    TableSchema {
        name: "t".to_owned(),
        hash: KeyAttribute { name: "pk".to_owned(), kind: KeyType::S },
        range: Some(KeyAttribute { name: "sk".to_owned(), kind: KeyType::N }),
        billing: Billing::PayPerRequest,
        extras: Extras::default(),
    }
}
