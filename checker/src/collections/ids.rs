//! Typed indexes for operations, keys and the like.
//!
//! Plain `u32` indexes are easy to mix up. So [`ids!`] declares a type for each kind, and an [`IdVec`] accepts only its own
//! index type. An id takes four bytes, and so does an [`Option`] of it.
//!
//! This is the only module that converts lengths to ids and limits their number. It panics rather than let two ids collide.

use std::fmt::{self, Debug};
use std::marker::PhantomData;
use std::num::NonZeroU32;
use std::ops::{Deref, DerefMut, Index, IndexMut};

/// A typed index, counted from 0. The default is 0.
pub(crate) trait Id: Copy + Ord + Default {
    fn new(index: usize) -> Self;

    fn index(self) -> usize;
}

/// Lets a plain `u32` serve as an id, for symbols and the nodes of transaction graphs.
impl Id for u32 {
    fn new(index: usize) -> Self {
        number(index).get() - 1
    }

    fn index(self) -> usize {
        self as usize
    }
}

macro_rules! ids {
    ($($(#[$about:meta])* $visibility:vis $name:ident;)+) => {$(
        $(#[$about])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(transparent)]
        $visibility struct $name(std::num::NonZeroU32);

        impl $crate::collections::ids::Id for $name {
            #[inline]
            fn new(index: usize) -> Self {
                Self($crate::collections::ids::number(index))
            }

            #[inline]
            fn index(self) -> usize {
                self.0.get() as usize - 1
            }
        }

        impl Default for $name {
            fn default() -> Self {
                Self(std::num::NonZeroU32::MIN)
            }
        }

        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                write!(f, "{}{}", stringify!($name), $crate::collections::ids::Id::index(*self))
            }
        }
    )+};
}
pub(crate) use ids;

/// Returns `index + 1`, which is how an [`Id`] stores an index. Panics unless that is below `u32::MAX`, which is reserved so
/// that a type may use it as a sentinel.
#[inline]
pub(crate) fn number(index: usize) -> NonZeroU32 {
    let number = u32::try_from(index.wrapping_add(1)).ok().and_then(NonZeroU32::new);
    number.filter(|&number| number < NonZeroU32::MAX).expect("there are fewer than four billion of anything")
}

/// Like `enumerate`, with typed indexes.
pub(crate) fn numbered<I: Id, T>(things: impl IntoIterator<Item = T>) -> impl Iterator<Item = (I, T)> {
    things.into_iter().enumerate().map(|(index, thing)| (I::new(index), thing))
}

/// A vector indexed by a typed id.
#[derive(Clone)]
pub(crate) struct IdVec<I, T> {
    items: Vec<T>,
    of: PhantomData<fn(I)>,
}

impl<I: Id, T> IdVec<I, T> {
    /// Appends an item and returns its id.
    pub(crate) fn push(&mut self, item: T) -> I {
        self.items.push(item);
        I::new(self.items.len() - 1)
    }

    /// The item with this id. Extends the vector with defaults if it is too short.
    pub(crate) fn reach(&mut self, id: I) -> &mut T
    where
        T: Default,
    {
        if self.items.len() <= id.index() {
            self.items.resize_with(id.index() + 1, T::default);
        }
        &mut self.items[id.index()]
    }

    pub(crate) fn ids(&self) -> impl ExactSizeIterator<Item = I> + DoubleEndedIterator + use<I, T> {
        (0..self.items.len()).map(I::new)
    }

    pub(crate) fn into_vec(self) -> Vec<T> {
        self.items
    }

    /// All items with their ids.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (I, &T)> {
        numbered(&self.items)
    }
}

impl<I, T> From<Vec<T>> for IdVec<I, T> {
    fn from(items: Vec<T>) -> Self {
        Self { items, of: PhantomData }
    }
}

impl<I, T> FromIterator<T> for IdVec<I, T> {
    fn from_iter<A: IntoIterator<Item = T>>(items: A) -> Self {
        Vec::from_iter(items).into()
    }
}

impl<I, T> Default for IdVec<I, T> {
    fn default() -> Self {
        Vec::new().into()
    }
}

impl<I, T: Debug> Debug for IdVec<I, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.items.fmt(f)
    }
}

impl<I, T> Deref for IdVec<I, T> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.items
    }
}

impl<I, T> DerefMut for IdVec<I, T> {
    fn deref_mut(&mut self) -> &mut [T] {
        &mut self.items
    }
}

impl<I: Id, T> Index<I> for IdVec<I, T> {
    type Output = T;

    #[inline]
    fn index(&self, id: I) -> &T {
        &self.items[id.index()]
    }
}

impl<I: Id, T> IndexMut<I> for IdVec<I, T> {
    #[inline]
    fn index_mut(&mut self, id: I) -> &mut T {
        &mut self.items[id.index()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    ids! {
        /// A thing.
        Thing;
    }

    #[test]
    fn a_number_and_none_take_four_bytes_and_stand_for_one_index() {
        assert_eq!((size_of::<Thing>(), size_of::<Option<Thing>>()), (4, 4));
        for index in [0, 1, 7, u32::MAX as usize - 2] {
            assert_eq!(Thing::new(index).index(), index);
        }
        assert!(Thing::default() == Thing::new(0) && Thing::new(1) < Thing::new(2));
        for index in [u32::MAX as usize - 1, u32::MAX as usize, 1 << 32, usize::MAX] {
            assert!(std::panic::catch_unwind(|| Thing::new(index)).is_err(), "{index}");
        }
    }

    #[test]
    fn each_thing_has_its_item() {
        let mut names: IdVec<Thing, &str> = vec!["a", "b"].into();
        let third = names.push("c");
        names[Thing::new(0)] = "z";
        assert_eq!((third, names[third]), (Thing::new(2), "c"));
        assert_eq!(
            names.pairs().map(|(id, &name)| (id.index(), name)).collect::<Vec<_>>(),
            [(0, "z"), (1, "b"), (2, "c")]
        );
        assert_eq!(names.ids().last(), Some(third));
    }
}
