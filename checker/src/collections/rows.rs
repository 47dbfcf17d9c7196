//! Growing lists whose final lengths are known, stored contiguously.
//!
//! A sweep appends each of a million operations to the list of its session and key. Separate vectors would be scattered and
//! reallocated.

use crate::collections::ids::{Id, IdVec};

/// A list with a fixed capacity for each id.
#[derive(Debug)]
pub(crate) struct Rows<I, T> {
    /// The start and the current end of each list.
    bounds: IdVec<I, (u32, u32)>,
    items: Vec<T>,
}

impl<I: Id, T: Copy + Default> Rows<I, T> {
    /// Creates `lists` empty lists. `pushes` names the target list of every future push, in any order, which sets the capacities.
    pub(crate) fn new(lists: usize, pushes: impl Iterator<Item = I>) -> Self {
        let mut bounds = IdVec::from(vec![(0, 0); lists]);
        pushes.for_each(|list| bounds[list].1 += 1);
        let mut length = 0;
        for (start, end) in bounds.iter_mut() {
            (*start, length) = (length, length + *end);
            *end = *start;
        }
        Self { bounds, items: vec![T::default(); length as usize] }
    }

    /// Appends `item` to `list`. Panics if that exceeds the capacity that `new` reserved for the list.
    pub(crate) fn push(&mut self, list: I, item: T) {
        let (_, end) = self.bounds[list];
        assert!(self.bounds.get(list.index() + 1).is_none_or(|next| end < next.0), "unannounced");
        self.items[end as usize] = item;
        self.bounds[list].1 += 1;
    }

    /// The items pushed to a list so far.
    pub(crate) fn of(&self, list: I) -> &[T] {
        let (start, end) = self.bounds[list];
        &self.items[start as usize..end as usize]
    }

    pub(crate) fn is_empty(&self, list: I) -> bool {
        self.of(list).is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::collections::ids::ids;

    ids! {
        /// A list.
        List;
    }

    #[test]
    fn each_list_has_what_was_pushed_onto_it_so_far() {
        let pushes = [(2, 'c'), (0, 'b'), (2, 'a'), (0, 'd'), (2, 'e')];
        let pushes = pushes.map(|(list, item)| (List::new(list), item));
        let mut rows = Rows::new(4, pushes.iter().map(|&(list, _)| list));
        let mut lists = IdVec::from(vec![String::new(); 4]);
        for (list, item) in pushes {
            rows.push(list, item);
            lists[list].push(item);
            for (list, expected) in lists.pairs() {
                assert_eq!(rows.of(list).iter().collect::<String>(), *expected);
                assert_eq!(rows.is_empty(list), expected.is_empty());
            }
        }
    }
}
