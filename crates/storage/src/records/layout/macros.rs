//! Macros that implement the binary `Layout` of structs, enums and newtypes from an ordered list of fields. A missing
//! field is a compile error.
//!
//! In tests, the same declaration also generates arbitrary values, so property tests cover every field and variant.

/// Stores a struct as its fields, in the given order. Fields listed under `without` are not stored, and are decoded as
/// their defaults.
macro_rules! layout_struct {
    ($name:ty { $($field:ident),* $(,)? } $(without { $($omitted:ident),* })?) => {
        impl $crate::records::layout::Layout for $name {
            fn put(&self, out: &mut Vec<u8>) {
                let Self { $($field,)* $($($omitted: _,)*)? } = self;
                $($crate::records::layout::Layout::put($field, out);)*
            }

            fn take(
                input: &mut $crate::records::layout::ByteReader<'_>,
            ) -> Result<Self, $crate::records::layout::MalformedDataError> {
                Ok(Self {
                    $($field: $crate::records::layout::Layout::take(input)?,)*
                    $($($omitted: Default::default(),)*)?
                })
            }
        }

        #[cfg(test)]
        impl $crate::records::tests::generator::Generate for $name {
            fn generate(choices: &mut $crate::records::tests::generator::Choices<'_>) -> Self {
                Self {
                    $($field: $crate::records::tests::generator::Generate::generate(choices),)*
                    $($($omitted: Default::default(),)*)?
                }
            }
        }
    };
}

/// Stores an enum as a tag byte, then the variant's fields in the given order. Never reuse a tag for another variant.
macro_rules! layout_enum {
    ($name:ident { $($tag:literal => $variant:ident $({ $($field:ident),* })? $(( $($item:ident),* ))?),* $(,)? }) => {
        impl $crate::records::layout::Layout for $name {
            fn put(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant $({ $($field),* })? $(( $($item),* ))? => {
                        out.push($tag);
                        $($($crate::records::layout::Layout::put($field, out);)*)?
                        $($($crate::records::layout::Layout::put($item, out);)*)?
                    })*
                }
            }

            fn take(
                input: &mut $crate::records::layout::ByteReader<'_>,
            ) -> Result<Self, $crate::records::layout::MalformedDataError> {
                let tag: u8 = $crate::records::layout::Layout::take(input)?;
                match tag {
                    $($tag => {
                        $($(let $field = $crate::records::layout::Layout::take(input)?;)*)?
                        $($(let $item = $crate::records::layout::Layout::take(input)?;)*)?
                        Ok(Self::$variant $({ $($field),* })? $(( $($item),* ))?)
                    })*
                    tag => Err($crate::records::layout::MalformedDataError::UnknownTag {
                        kind: stringify!($name),
                        tag,
                    }),
                }
            }
        }

        #[cfg(test)]
        impl $crate::records::tests::generator::Generate for $name {
            fn generate(choices: &mut $crate::records::tests::generator::Choices<'_>) -> Self {
                match choices.one_of(&[$($tag),*]) {
                    $($tag => {
                        $($(let $field = $crate::records::tests::generator::Generate::generate(choices);)*)?
                        $($(let $item = $crate::records::tests::generator::Generate::generate(choices);)*)?
                        Self::$variant $({ $($field),* })? $(( $($item),* ))?
                    })*
                    _ => unreachable!("`one_of` returns one of the listed tags"),
                }
            }
        }
    };
}

/// Stores each newtype as its inner value.
macro_rules! layout_newtypes {
    ($($name:ident),* $(,)?) => {
        $(impl $crate::records::layout::Layout for $name {
            fn put(&self, out: &mut Vec<u8>) {
                $crate::records::layout::Layout::put(&self.0, out);
            }

            fn take(
                input: &mut $crate::records::layout::ByteReader<'_>,
            ) -> Result<Self, $crate::records::layout::MalformedDataError> {
                $crate::records::layout::Layout::take(input).map(Self)
            }
        }

        #[cfg(test)]
        impl $crate::records::tests::generator::Generate for $name {
            fn generate(choices: &mut $crate::records::tests::generator::Choices<'_>) -> Self {
                Self($crate::records::tests::generator::Generate::generate(choices))
            }
        })*
    };
}

pub(crate) use {layout_enum, layout_newtypes, layout_struct};
