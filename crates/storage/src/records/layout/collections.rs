//! The layouts of containers. A collection is stored as its length followed by its elements, and maps are in key order.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use baton_model::encoding::put_u64;
use baton_model::small_map::SmallMap;

use super::{ByteReader, Layout, MalformedDataError};

/// Limits the preallocation of a list, so that a corrupt length cannot cause a large allocation.
const INITIAL_CAPACITY_MAX: usize = 64;

/// Encodes a map from its entries, which must be in key order.
fn put_entries<'m, K: Layout + 'm, V: Layout + 'm>(
    len: usize,
    entries: impl Iterator<Item = (&'m K, &'m V)>,
    out: &mut Vec<u8>,
) {
    put_u64(len as u64, out);
    for (key, value) in entries {
        key.put(out);
        value.put(out);
    }
}

impl<T: Layout> Layout for Option<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.is_some().put(out);
        if let Some(value) = self {
            value.put(out);
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        if bool::take(input)? { T::take(input).map(Some) } else { Ok(None) }
    }
}

impl<T: Layout> Layout for Vec<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(self.len() as u64, out);
        for item in self {
            item.put(out);
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let len = input.count()?;
        let mut items = Self::with_capacity(len.min(INITIAL_CAPACITY_MAX));
        for _ in 0..len {
            items.push(T::take(input)?);
        }
        Ok(items)
    }
}

impl<T: Layout> Layout for VecDeque<T> {
    fn put(&self, out: &mut Vec<u8>) {
        put_u64(self.len() as u64, out);
        for item in self {
            item.put(out);
        }
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Vec::take(input).map(Self::from)
    }
}

impl<K: Layout + Ord, V: Layout> Layout for BTreeMap<K, V> {
    fn put(&self, out: &mut Vec<u8>) {
        put_entries(self.len(), self.iter(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        let len = input.count()?;
        let mut items = Self::new();
        for _ in 0..len {
            items.insert(K::take(input)?, V::take(input)?);
        }
        Ok(items)
    }
}

impl<K: Layout + Ord, V: Layout> Layout for SmallMap<K, V> {
    fn put(&self, out: &mut Vec<u8>) {
        put_entries(self.len(), self.iter(), out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Vec::take(input).map(Self::from_iter)
    }
}

impl<A: Layout, B: Layout> Layout for (A, B) {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
        self.1.put(out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        Ok((A::take(input)?, B::take(input)?))
    }
}

impl<T: Layout> Layout for Arc<T> {
    fn put(&self, out: &mut Vec<u8>) {
        T::put(self, out);
    }

    fn take(input: &mut ByteReader<'_>) -> Result<Self, MalformedDataError> {
        T::take(input).map(Self::new)
    }
}
