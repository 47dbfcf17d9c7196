//! Draws paths, conditions, updates and projections for an item.
//!
//! The legacy parameters hold only top-level attributes and literals. PartiQL has no `if_not_exists` and adds no numbers.

use growler_checker::api::AttributeValue::{B, L, M, N, S};
use growler_checker::api::{
    Action, AttributeValue, Binary, Comparator, Condition, Item, Operand, Path, Schema, Segment, Syntax, Type,
};

use super::values::{element_type, index_keys};
use super::{Round, Toggle};

#[derive(Clone, Copy)]
#[rustfmt::skip]
enum Test { Equality, Order, Between, In, Existence, Type, Prefix, Contains, Size }

#[derive(Clone, Copy)]
#[rustfmt::skip]
enum Verb { Set, Compute, Copy, Remove, Add, Delete }

/// Whether `path` lies below `outer`. No update copies a value into itself: dynalite then recurses until it crashes, and a
/// dead server hides all its other defects.
fn is_inside(path: &Path, outer: &Path) -> bool {
    path != outer && path.0.starts_with(&outer.0)
}

impl Round {
    fn is_legacy(&self) -> bool {
        self.syntax == Syntax::Legacy
    }

    /// A path that mostly exists.
    fn path(&mut self, item: &Item) -> Path {
        let mut name = self.name();
        if !item.contains_key(&name) {
            name = self.name();
        }
        let mut path = Path::of(name);
        while !self.is_legacy() && (self.has(Toggle::Nesting) || self.has(Toggle::Lists)) {
            let step = match path.resolve(item) {
                Some(L(list)) if self.chance(60) => {
                    let beyond = if self.chance(20) { 3 } else { 0 };
                    Segment::Index(self.below(list.len() + beyond))
                }
                Some(M(members)) if self.chance(60) => {
                    let known = members.keys().nth(self.below(members.len())).cloned();
                    Segment::Name(known.filter(|_| self.chance(75)).unwrap_or_else(|| self.name()))
                }
                _ if path.0.len() < 3 && self.chance(2) => {
                    if self.chance(50) {
                        Segment::Index(0)
                    } else {
                        Segment::Name(self.name())
                    }
                }
                _ => break,
            };
            path.0.push(step);
        }
        path
    }

    /// A path whose value passes the test, if a few draws find one.
    fn path_to(&mut self, item: &Item, test: impl Fn(&AttributeValue) -> bool) -> Option<Path> {
        (0..5).map(|_| self.path(item)).find(|path| path.resolve(item).is_some_and(&test))
    }

    /// The path of some element of a top-level list.
    fn element(&mut self, item: &Item) -> Option<Path> {
        let length = |value: &AttributeValue| if let L(list) = value { list.len() } else { 0 };
        let (name, list) =
            item.iter().filter(|_| !self.is_legacy()).max_by_key(|(_, value)| length(value))?;
        (length(list) > 0)
            .then(|| Path(vec![Segment::Name(name.clone()), Segment::Index(self.below(length(list)))]))
    }

    /// A value that equals the given one, or has its type, or is anything.
    fn near(&mut self, value: Option<&AttributeValue>) -> AttributeValue {
        match (value, self.below(10)) {
            (Some(value), 0..5) => self.respelled(value),
            (Some(value), 5..9) => self.value_of(value.kind(), 1),
            _ => self.value(1),
        }
    }

    /// The same, of a type that has an order.
    fn near_ordered(&mut self, value: Option<&AttributeValue>) -> AttributeValue {
        let near = self.near(value);
        let kind = self.ordered_type();
        if near.kind().is_ordered() { near } else { self.key_value(kind) }
    }

    /// Bounds of one type, in order.
    pub(super) fn bounds(&mut self, low: AttributeValue) -> [Operand; 2] {
        let high = self.key_value(low.kind());
        let is_reversed = low.compare(&high).is_some_and(std::cmp::Ordering::is_gt);
        if is_reversed { [high, low] } else { [low, high] }.map(Operand::Value)
    }

    /// A non-empty start or end of a string or binary.
    pub(super) fn fragment(&mut self, value: Option<&AttributeValue>, is_prefix: bool) -> AttributeValue {
        let is_related = self.chance(70);
        let mut range =
            |length: usize| if is_prefix { 0..1 + self.below(length) } else { self.below(length)..length };
        match value {
            Some(S(text)) if is_related && !text.is_empty() => {
                let characters: Vec<char> = text.chars().collect();
                S(characters[range(characters.len())].iter().copied().collect())
            }
            Some(B(Binary(bytes))) if is_related && !bytes.is_empty() => {
                B(Binary(bytes[range(bytes.len())].into()))
            }
            Some(B(_)) => self.key_value(Type::B),
            _ => self.key_value(Type::S),
        }
    }

    pub(super) fn condition(&mut self, item: &Item, depth: u32) -> Condition {
        let is_deep = depth >= if self.is_legacy() { 1 } else { 3 };
        if is_deep || !self.maybe(Toggle::Connectives, 45) {
            return self.test(item);
        }
        if !self.is_legacy() && self.chance(30) {
            return Condition::Not(Box::new(self.condition(item, depth + 1)));
        }
        let mut parts: Vec<Condition> = Vec::new();
        for _ in 0..2 + usize::from(self.chance(25)) {
            let part = self.condition(item, depth + 1);
            let subject = |one: &Condition| one.parts().first().unwrap_or(one).subject().cloned();
            if !self.is_legacy() || parts.iter().all(|known| subject(known) != subject(&part)) {
                parts.push(part);
            }
        }
        match parts.len() {
            1 => parts.remove(0),
            _ if self.chance(50) => Condition::And(parts),
            _ => Condition::Or(parts),
        }
    }

    fn test(&mut self, item: &Item) -> Condition {
        let is_modern = usize::from(!self.is_legacy());
        let options = [
            (Toggle::Conditions, 3, Test::Equality),
            (Toggle::Comparisons, 3, Test::Order),
            (Toggle::Comparisons, 1, Test::Between),
            (Toggle::Comparisons, 1, Test::In),
            (Toggle::Existence, 4, Test::Existence),
            (Toggle::Functions, is_modern, Test::Type),
            (Toggle::Functions, 1, Test::Prefix),
            (Toggle::Functions, 2, Test::Contains),
            (Toggle::Functions, is_modern, Test::Size),
        ];
        let (test, path) = (self.choose(&options, Test::Equality), self.path(item));
        let (value, subject) = (path.resolve(item), Operand::Path(path.clone()));
        let order = self.pick(&[Comparator::Lt, Comparator::Le, Comparator::Gt, Comparator::Ge]);
        match test {
            Test::Equality => {
                let (literal, comparator) = (self.near(value), self.pick(&[Comparator::Eq, Comparator::Ne]));
                self.comparison(item, path, comparator, literal)
            }
            Test::Order => {
                let literal = self.near_ordered(value);
                self.comparison(item, path, order, literal)
            }
            Test::Between => {
                let low = self.near_ordered(value);
                let [low, high] = self.bounds(low);
                Condition::Between(subject, self.or_path(item, &path, low), high)
            }
            Test::In => {
                let last = self.near_ordered(value);
                let mut list: Vec<_> = (0..self.below(3)).map(|_| self.key_value(last.kind())).collect();
                list.insert(self.below(list.len() + 1), last);
                Condition::In(subject, list.into_iter().map(Operand::Value).collect())
            }
            Test::Existence if self.chance(50) => Condition::Exists(path),
            Test::Existence => Condition::NotExists(path),
            Test::Type => {
                let other = self.pick(&Type::ALL);
                let kind = value.filter(|_| self.chance(60)).map_or(other, AttributeValue::kind);
                Condition::Type(path, kind.name().into())
            }
            // Like IN, it gets only literals: dynalite crashes on a path that is missing.
            Test::Prefix => Condition::BeginsWith(path.clone(), Operand::Value(self.fragment(value, true))),
            Test::Contains => self.contains(item, &path),
            Test::Size => {
                let (size, comparator) =
                    (N(self.below(4).to_string().into()), self.pick(&[Comparator::Eq, order]));
                Condition::Compare(Operand::Size(path), comparator, Operand::Value(size))
            }
        }
    }

    /// The literal, or in an expression sometimes a path other than `subject`.
    fn or_path(&mut self, item: &Item, subject: &Path, literal: Operand) -> Operand {
        let is_path = self.syntax == Syntax::Expression && self.maybe(Toggle::Copies, 20);
        is_path.then(|| self.path(item)).filter(|other| other != subject).map_or(literal, Operand::Path)
    }

    fn comparison(
        &mut self,
        item: &Item,
        path: Path,
        comparator: Comparator,
        literal: AttributeValue,
    ) -> Condition {
        let is_modern = self.syntax == Syntax::Expression;
        let (right, left) = (self.or_path(item, &path, Operand::Value(literal)), Operand::Path(path));
        match is_modern && self.maybe(Toggle::Styles, 10) {
            true => Condition::Compare(right, comparator, left),
            false => Condition::Compare(left, comparator, right),
        }
    }

    fn contains(&mut self, item: &Item, path: &Path) -> Condition {
        let value = path.resolve(item);
        let elements = if let Some(L(list)) = value {
            list.clone()
        } else {
            value.map(AttributeValue::elements).unwrap_or_default()
        };
        let element = elements.get(self.below(elements.len()));
        let part = match element {
            Some(_) if self.is_legacy() => self.near_ordered(element),
            Some(_) => self.near(element),
            None => self.fragment(value, false),
        };
        let contains = Condition::Contains(path.clone(), self.or_path(item, path, Operand::Value(part)));
        if self.is_legacy() && self.chance(40) { Condition::Not(Box::new(contains)) } else { contains }
    }

    /// Actions on paths that do not overlap.
    pub(super) fn actions(&mut self, schema: &Schema, item: &Item) -> Vec<Action> {
        let mut actions: Vec<Action> = Vec::new();
        let keys = index_keys(schema);
        for _ in 0..self.pick(&[1, 1, 1, 2, 2, 3, 4]) {
            let action = match keys.get(self.below(keys.len())).filter(|_| self.maybe(Toggle::Indexes, 25)) {
                Some(key) if self.chance(30) => Action::Remove(Path::of(key.name.clone())),
                Some(key) => Action::Set(Path::of(key.name.clone()), Operand::Value(self.index_key(key))),
                None => self.action(item),
            };
            let sibling = self.sibling(&action, item);
            for action in [action].into_iter().chain(sibling) {
                if actions.iter().all(|known| !known.path().overlaps(action.path())) {
                    actions.push(action);
                }
            }
        }
        actions
    }

    /// An action that the first could disturb: it copies what that writes, or takes another element of the same list.
    fn sibling(&mut self, action: &Action, item: &Item) -> Option<Action> {
        let mut path = action.path().clone();
        if self.syntax == Syntax::Expression && path.resolve(item).is_some() && self.maybe(Toggle::Copies, 30)
        {
            return Some(Action::Set(Path::of(self.name()), Operand::Path(path)));
        }
        let (Some(Segment::Index(_)), Some(L(list))) = (path.0.pop(), path.resolve(item)) else {
            return None;
        };
        path.0.push(Segment::Index(self.below(list.len() + 1)));
        match self.below(4) {
            0 | 1 => Some(Action::Remove(path)),
            2 => Some(Action::Set(path, Operand::Value(self.value(1)))),
            _ => None,
        }
    }

    fn action(&mut self, item: &Item) -> Action {
        let is_modern = usize::from(!self.is_legacy());
        let options = [
            (Toggle::Set, 3, Verb::Set),
            (Toggle::Arithmetic, 3 * is_modern, Verb::Compute),
            (Toggle::Copies, 2 * is_modern, Verb::Copy),
            (Toggle::Remove, 3, Verb::Remove),
            (Toggle::Add, 3, Verb::Add),
            (Toggle::Delete, 2, Verb::Delete),
        ];
        let (path, syntax) = (self.path(item), self.syntax);
        let depth = u32::from(path.is_nested());
        match self.choose(&options, Verb::Set) {
            Verb::Set => Action::Set(path, Operand::Value(self.value(depth))),
            Verb::Remove => Action::Remove(self.element(item).filter(|_| self.chance(50)).unwrap_or(path)),
            Verb::Copy if syntax == Syntax::Expression && self.chance(50) => {
                let other = Some(self.path(item)).filter(|other| !is_inside(&path, other) && self.chance(30));
                let source = other.unwrap_or_else(|| path.clone());
                let stored = self
                    .path_to(item, |value| value.kind().is_ordered())
                    .filter(|other| *other != source && self.chance(30));
                let fallback = stored.map_or_else(|| Operand::Value(self.value(1)), Operand::Path);
                Action::Set(path, Operand::IfNotExists(source, Box::new(fallback)))
            }
            Verb::Copy => {
                let source = self.path_to(item, |_| true).filter(|source| !is_inside(&path, source));
                Action::Set(path.clone(), Operand::Path(source.unwrap_or(path)))
            }
            Verb::Compute => self.computation(item, path),
            verb => {
                let adds = matches!(verb, Verb::Add);
                let is_legal = |kind: Type| match kind {
                    Type::N => adds && syntax != Syntax::Partiql,
                    Type::L => adds && syntax == Syntax::Legacy,
                    _ => kind.is_set(),
                };
                let path = self
                    .path_to(item, |value| is_legal(value.kind()))
                    .filter(|_| self.chance(90))
                    .unwrap_or(path);
                let (current, other) =
                    (path.resolve(item), self.pick(&[Type::N, Type::Ss, Type::Ns, Type::Bs]));
                let kind = [current.map(AttributeValue::kind), Some(other)]
                    .into_iter()
                    .flatten()
                    .find(|kind| is_legal(*kind));
                let mut value = self.value_of(kind.unwrap_or(Type::Ss), 1);
                if let Some(set) = current.filter(|set| !adds && set.kind().is_set() && self.chance(30)) {
                    value = self.respelled(set);
                }
                if adds { Action::Add(path, value) } else { Action::Delete(path, value) }
            }
        }
    }

    /// `+`, `-` or `list_append`.
    fn computation(&mut self, item: &Item, other: Path) -> Action {
        let source =
            self.path_to(item, |value| matches!(value, N(_) | L(_))).unwrap_or_else(|| other.clone());
        let kind = if matches!(source.resolve(item), Some(L(_))) { Type::L } else { Type::N };
        let target = if self.chance(80) || other.overlaps(&source) { source.clone() } else { other };
        let first = match self.syntax == Syntax::Expression
            && self.chance(if source.resolve(item).is_some() { 20 } else { 80 })
        {
            true => Operand::IfNotExists(source, Box::new(Operand::Value(self.value_of(kind, 1)))),
            false => Operand::Path(source),
        };
        let second = self
            .path_to(item, |value| value.kind() == kind)
            .filter(|second| !is_inside(&target, second) && self.maybe(Toggle::Copies, 20));
        let mut pair =
            Box::new([first, second.map_or_else(|| Operand::Value(self.value_of(kind, 1)), Operand::Path)]);
        if self.chance(20) {
            pair.reverse();
        }
        let operand = match kind {
            Type::L => Operand::ListAppend(pair),
            _ if self.chance(50) => Operand::Plus(pair),
            _ => Operand::Minus(pair),
        };
        Action::Set(target, operand)
    }

    /// Paths that do not overlap, or none. PartiQL flattens nested ones, so it gets only top-level attributes.
    pub(super) fn projection(&mut self, schema: &Schema, item: &Item) -> Vec<Path> {
        let mut paths: Vec<Path> = Vec::new();
        for _ in 0..if self.maybe(Toggle::Projections, 60) { 1 + self.below(4) } else { 0 } {
            let mut path =
                if self.chance(25) { Path::of(schema.key.partition.name.clone()) } else { self.path(item) };
            if self.syntax == Syntax::Partiql {
                path.0.truncate(1);
            }
            if paths.iter().all(|known| !known.overlaps(&path)) {
                paths.push(path);
            }
        }
        paths
    }

    /// A value that is invalid wherever it stands.
    pub(super) fn invalid_value(&mut self) -> AttributeValue {
        let set = self.pick(&[Type::Ss, Type::Ns, Type::Bs]);
        let element = self.key_value(element_type(set));
        let value = match self.below(4) {
            0 => AttributeValue::set_of(set, []),
            1 => AttributeValue::set_of(set, [element.clone(), element]),
            _ => {
                N(self.pick(&["", "a", "1E126", "1E-131", "123456789012345678901234567890123456789"]).into())
            }
        };
        if self.chance(25) { L(vec![value]) } else { value }
    }
}
