//! The `blocks` of a template.

use std::collections::BTreeMap;

use baton_model::text_id::{CatalogId, PoolId, RecommenderId};

use super::recent::RecentDocument;
use crate::template::markdown::{self, is_link};

/// The maximum number of blocks in a template. Email clients truncate longer messages.
pub const BLOCKS_MAX: usize = 60;

/// The maximum number of products in a block, which all share one row.
pub const PRODUCTS_MAX: usize = 4;

/// The maximum number of items that a cart shows. Further ones are left out, so that email clients do not truncate it.
pub const CART_ITEMS_MAX: usize = 20;

/// A part of an email. Set exactly one of `heading`, `text`, `image`, `button`, `products`, `cart`, `code`,
/// `divider` and `mjml`, or both `image` and `text` to show them side by side. Words and links can have values, such as
/// `{{ customer.first_name }}`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Block")]
pub struct EmailBlock {
    /// A heading.
    pub heading: Option<String>,
    /// Paragraphs in Markdown, with bold, italic, links and lists.
    pub text: Option<String>,
    /// The URL of an image.
    pub image: Option<String>,
    /// What the image shows, for readers who cannot see it.
    pub description: Option<String>,
    /// The label of a button.
    pub button: Option<String>,
    /// Where the button or the image leads. Required for a button.
    pub link: Option<String>,
    /// A row of catalog items.
    pub products: Option<ProductsBlock>,
    /// The items of the cart or the order in the event that started the journey.
    pub cart: Option<CartBlock>,
    /// A pool of single-use codes. The block shows the recipient's code.
    pub code: Option<PoolId>,
    /// If `true`, a horizontal line.
    #[serde(default)]
    pub divider: bool,
    /// MJML components for one column, with any Liquid. The plain text leaves them out.
    pub mjml: Option<String>,
    /// A Liquid condition for showing the block, such as `customer.plan == "pro"`. By default everyone sees it.
    #[serde(rename = "if")]
    pub condition: Option<String>,
    /// The block's words in the template's `languages`.
    #[serde(default)]
    pub languages: BTreeMap<String, BlockTranslation>,
}

/// The words of a block in one language. Each defaults to the original.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BlockTranslation {
    /// The heading.
    pub heading: Option<String>,
    /// The paragraphs.
    pub text: Option<String>,
    /// The description of the image.
    pub description: Option<String>,
    /// The label of the button.
    pub button: Option<String>,
    /// Whether the original has changed since it was translated. The console sets it, and warns about it.
    #[serde(default)]
    pub to_check: bool,
}

/// Items with their fields `name` (or `title`), `price`, `image` (or `image_url`) and `url` (or `link`). Set either
/// `catalog` with `items` or `recent`, or `recommender`.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Products")]
pub struct ProductsBlock {
    /// The catalog that has the items.
    pub catalog: Option<CatalogId>,
    /// The ids of the items.
    #[serde(default)]
    #[schemars(length(max = PRODUCTS_MAX))]
    pub items: Vec<String>,
    /// The recommender that chooses items for each customer.
    pub recommender: Option<RecommenderId>,
    /// Selects the items from the customer's latest events.
    pub recent: Option<RecentDocument>,
    /// How many items `recommender` or `recent` chooses. Defaults to 3.
    #[schemars(range(min = 1, max = PRODUCTS_MAX))]
    pub count: Option<usize>,
    /// The currency of prices that are numbers, such as `EUR`, unless the item has a `currency`. Without either, a
    /// price is printed as it is stored.
    pub currency: Option<String>,
}

/// Up to 20 items of the entry event, with the same fields as products and their `quantity`. An event without the list
/// is shown as one item.
#[derive(Debug, Clone, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Cart")]
pub struct CartBlock {
    /// The event's property with the list of items.
    #[serde(default = "CartBlock::default_items")]
    pub items: String,
    /// The currency of prices that are numbers, such as `EUR`, unless the item or the event has a `currency`. Without
    /// any, a price is printed as it is sent.
    pub currency: Option<String>,
}

impl EmailBlock {
    /// The fields that can be translated.
    pub const TRANSLATABLE_FIELDS: [&str; 4] = ["heading", "text", "description", "button"];

    /// Returns the name and value of each translatable field that is set.
    pub fn translatable_fields(&self) -> impl Iterator<Item = (&'static str, &str)> {
        Self::TRANSLATABLE_FIELDS
            .into_iter()
            .zip([&self.heading, &self.text, &self.description, &self.button])
            .filter_map(|(field, words)| Some((field, words.as_deref()?)))
    }

    /// Returns the block with its translations for `language` applied.
    #[must_use]
    pub fn translated(&self, language: &str) -> Self {
        let mut block = self.clone();
        if let Some(BlockTranslation { heading, text, description, button, .. }) = block.languages.remove(language) {
            block.heading = block.heading.map(|original| heading.unwrap_or(original));
            block.text = block.text.map(|original| text.unwrap_or(original));
            block.button = block.button.map(|original| button.unwrap_or(original));
            block.description = description.or(block.description);
        }
        block
    }

    /// Returns a field name and an error message for each missing or invalid field. The Liquid is checked in
    /// `baton-templates`.
    pub fn problems(&self) -> Vec<(&'static str, &'static str)> {
        let mut problems = Vec::new();
        let kinds = [
            self.heading.is_some(),
            self.text.is_some() || self.image.is_some(),
            self.button.is_some(),
            self.products.is_some(),
            self.cart.is_some(),
            self.code.is_some(),
            self.divider,
            self.mjml.is_some(),
        ];
        if kinds.into_iter().filter(|is_set| *is_set).count() != 1 {
            problems.push((
                "",
                "expected one of `heading`, `text`, `image`, `button`, `products`, `cart`, `code`, `divider` and \
                 `mjml`",
            ));
        }
        for (field, words) in self.translatable_fields() {
            if field != "description" && words.trim().is_empty() {
                problems.push((field, "the block has no words: enter some, or remove it"));
            } else if words.contains("{%") {
                problems.push((
                    field,
                    "words can have values in `{{ }}`, but no Liquid tags: use the block's `if`, or an `mjml` block",
                ));
            }
        }
        problems.extend(
            self.text.as_ref().and_then(|text| markdown::convert(text, "").err()).map(|problem| ("text", problem)),
        );
        if self.image.as_ref().is_some_and(|url| !is_link(url)) {
            problems.push(("image", "the image is missing: upload one, or enter a URL that begins with `https://`"));
        }
        match &self.link {
            None if self.button.is_some() => problems.push(("link", "the button has no link: enter where it leads")),
            Some(_) if self.button.is_none() && self.image.is_none() => {
                problems.push(("link", "only a button or an image has a `link`: remove it"));
            }
            Some(link) if !is_link(link) => problems.push(("link", markdown::INVALID_LINK)),
            _ => {}
        }
        problems.extend(self.products.as_ref().and_then(ProductsBlock::problem));
        problems.extend(self.cart.as_ref().and_then(CartBlock::problem));
        problems
    }
}

impl ProductsBlock {
    fn problem(&self) -> Option<(&'static str, &'static str)> {
        match (&self.catalog, &self.recommender) {
            (Some(_), Some(_)) | (None, None) => Some(("products", "choose either a `catalog` or a `recommender`")),
            _ if self.recent.is_some() && !self.items.is_empty() => {
                Some(("products.items", "`recent` chooses the items: move these into its `fallback`"))
            }
            (Some(_), None) if self.recent.is_none() && !(1..=PRODUCTS_MAX).contains(&self.items.len()) => {
                Some(("products.items", "expected the ids of 1 to 4 items: add another block for more"))
            }
            _ if self.count.is_some_and(|count| !(1..=PRODUCTS_MAX).contains(&count)) => {
                Some(("products.count", "expected 1 to 4 items"))
            }
            _ => currency_problem("products.currency", self.currency.as_ref()),
        }
    }
}

impl CartBlock {
    fn default_items() -> String {
        "products".to_owned()
    }

    fn problem(&self) -> Option<(&'static str, &'static str)> {
        if self.items.is_empty() || !self.items.chars().all(|sign| sign.is_alphanumeric() || "_- ".contains(sign)) {
            return Some(("cart.items", "expected the name of one property, such as `products` or `line_items`"));
        }
        currency_problem("cart.currency", self.currency.as_ref())
    }
}

fn currency_problem(field: &'static str, currency: Option<&String>) -> Option<(&'static str, &'static str)> {
    let is_code = |code: &String| code.len() == 3 && code.bytes().all(|letter| letter.is_ascii_uppercase());
    (!currency.is_none_or(is_code)).then_some((field, "expected a currency code such as `EUR`"))
}

/// The variable that has the items of a block.
pub fn products_variable(index: usize) -> String {
    format!("products_of_block_{index}")
}

/// The variable that has the single-use code of a block.
pub(crate) fn code_variable(index: usize) -> String {
    format!("code_of_block_{index}")
}
