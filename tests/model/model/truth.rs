//! A logic with three values, for what the manual leaves open.

use std::ops::{BitAnd, BitOr, Not};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Truth {
    #[default]
    No,
    Maybe,
    Yes,
}

impl Truth {
    pub fn any(truths: impl IntoIterator<Item = Self>) -> Self {
        truths.into_iter().max().unwrap_or(Self::No)
    }

    /// `Yes` if the condition holds, and otherwise `Maybe`.
    pub fn certain_if(condition: bool) -> Self {
        if condition { Self::Yes } else { Self::Maybe }
    }

    pub fn is_certain(self) -> bool {
        self == Self::Yes
    }

    pub fn is_possible(self) -> bool {
        self != Self::No
    }
}

impl BitAnd for Truth {
    type Output = Self;

    fn bitand(self, other: Self) -> Self {
        self.min(other)
    }
}

impl BitOr for Truth {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        self.max(other)
    }
}

impl Not for Truth {
    type Output = Self;

    fn not(self) -> Self {
        match self {
            Self::No => Self::Yes,
            Self::Maybe => Self::Maybe,
            Self::Yes => Self::No,
        }
    }
}
