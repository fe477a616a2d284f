//! Derives the MJML and the plain text of an email from its blocks and the brand. Both are then ordinary Liquid.

use baton_model::brand::{Brand, LANGUAGES, Palette, Text, Typeface};
use baton_model::language::Language;

use super::markdown::{self, escape_plain_text, literal};
use super::{BlockOrigin, TemplateContent};
use crate::document::block::{CART_ITEMS_MAX, CartBlock, EmailBlock, ProductsBlock, code_variable, products_variable};

const SANS_SERIF: &str = "Helvetica, Arial, sans-serif";
const SERIF: &str = "Georgia, serif";
/// Tells the letter O from the digit 0.
const MONOSPACE: &str = "Menlo, Consolas, monospace";

/// Has a contrast of 4.5 on every background of a [`Palette`].
const FOOTER_COLOUR: &str = "#55555c";

/// Builds the MJML and the plain text of an email, block by block.
pub(crate) struct EmailLayout<'b> {
    brand: &'b Brand,
    palette: Palette,
    language: Language,
    /// The language is not the default one, so items show their translated names.
    is_translation: bool,
    mjml: String,
    text: String,
    origins: Vec<BlockOrigin>,
    has_shared_column: bool,
}

impl<'b> EmailLayout<'b> {
    /// Begins with the header, in the language of a translation or else the brand's. `field` is that of the preview
    /// text.
    pub(crate) fn new(
        brand: &'b Brand,
        translation: Option<Language>,
        field: String,
        preview_text: Option<&str>,
    ) -> Self {
        let is_translation = translation.is_some();
        let language = translation.or_else(|| brand.language.clone()).or_else(|| Language::new(LANGUAGES[0]));
        let language = language.expect("the tag for English is valid");
        let palette = brand.palette();
        let if_right_to_left = |attribute| if language.is_right_to_left() { attribute } else { "" };
        let mjml = format!(
            include_str!("layout.mjml"),
            language = language,
            dir = if_right_to_left(" dir=\"rtl\""),
            direction = if_right_to_left(" direction=\"rtl\""),
            align = if_right_to_left(" align=\"right\""),
            title = escape_plain_text(&literal(brand.name.as_deref().unwrap_or(brand.text(Text::Email, &language)))),
            preview = escape_plain_text(preview_text.unwrap_or_default()),
            body_font = SANS_SERIF,
            heading_font = if brand.typeface == Typeface::Serif { SERIF } else { SANS_SERIF },
            accent = palette.accent,
            button = palette.button,
            on_button = palette.on_button,
            background = palette.background,
            header = header(brand, &palette.background)
        );
        Self {
            brand,
            palette,
            language,
            is_translation,
            mjml,
            text: String::new(),
            origins: vec![BlockOrigin { field, text_start: 0, mjml_start: 0 }],
            has_shared_column: false,
        }
    }

    /// Appends a block, which must be valid. Consecutive blocks with one component share a column, because each section
    /// adds about 1.5 KB of HTML.
    pub(crate) fn add(&mut self, index: usize, field: String, block: &EmailBlock) {
        let components = self.components(index, block);
        let class = format!("css-class=\"block-{index}\"");
        let shares_column = components.len() == 1 && block.products.is_none() && block.mjml.is_none();
        self.set_shared_column(shares_column);
        self.begin(field);
        let condition = block.condition.as_ref().map_or_default(|condition| format!("{{% if {condition} %}}"));
        self.push(&condition, &condition);
        if shares_column {
            // The attribute goes between the component's name and its first attribute.
            let (mjml, text) = &components[0];
            self.push(&mjml.replacen(' ', &format!(" {class} "), 1), &paragraph(text));
        } else {
            self.push(&format!("<mj-section background-color=\"#ffffff\" {class}>"), "");
            for (mjml, text) in &components {
                self.push(&format!("<mj-column>{mjml}</mj-column>"), &paragraph(text));
            }
            if let Some(products) = &block.products {
                self.products(index, products);
            }
            if let Some(mjml) = &block.mjml {
                self.push(&format!("<mj-column>{mjml}</mj-column>"), "");
            }
            self.push("</mj-section>\n", "");
        }
        if block.condition.is_some() {
            self.push("{% endif %}", "{% endif %}");
        }
    }

    /// Ends with the footer, and sets the bodies of `content`.
    pub(crate) fn finish(mut self, has_browser_view: bool, content: &mut TemplateContent) {
        self.set_shared_column(false);
        self.begin("blocks".to_owned());
        self.push("<mj-section background-color=\"#ffffff\" padding=\"8px\"></mj-section>\n", "");
        self.push(
            &format!(
                "<mj-section padding=\"8px 0\"><mj-column>\
                 <mj-text align=\"center\" font-size=\"13px\" color=\"{FOOTER_COLOUR}\">"
            ),
            "",
        );
        for line in self.brand.address.iter().flat_map(|address| address.lines()).map(literal) {
            self.push(&(escape_plain_text(&line) + "<br />"), &(line + "\n"));
        }
        for (label, url) in &self.brand.links {
            self.footer_link(*label, &literal(url));
        }
        if has_browser_view {
            self.push("{% if message.view_url %}", "{% if message.view_url %}");
            self.footer_link(Text::ViewInBrowser, "{{ message.view_url }}");
            self.push("{% endif %}", "{% endif %}");
        }
        self.push("{% if unsubscribe_url %}", "{% if unsubscribe_url %}");
        self.footer_link(Text::FooterLink, "{{ unsubscribe_url }}");
        self.push("{% endif %}</mj-text></mj-column></mj-section></mj-body></mjml>", "{% endif %}");
        content.text = self.text;
        content.mjml = Some(self.mjml);
        content.origins = self.origins;
    }

    /// Returns the MJML and the plain text of the block's built-in components.
    fn components(&self, index: usize, block: &EmailBlock) -> Vec<(String, String)> {
        let link = block.link.as_deref().unwrap_or_default().trim();
        let href = if link.is_empty() { String::new() } else { format!(" href=\"{}\"", escape_plain_text(link)) };
        let mut components = Vec::new();
        if let Some(heading) = &block.heading {
            let html = format!("<h1 style=\"margin:0;font-size:26px\">{}</h1>", escape_plain_text(heading));
            components.push((format!("<mj-text mj-class=\"heading\">{html}</mj-text>"), heading.clone()));
        }
        if let Some(image) = &block.image {
            let description = block.description.as_deref().unwrap_or_default();
            let [source, alternative] = [image.as_str(), description].map(escape_plain_text);
            let mjml = format!("<mj-image src=\"{source}\" alt=\"{alternative}\"{href} />");
            components.push((mjml, format!("{description} {link}")));
        }
        if let Some(Ok(text)) = block.text.as_ref().map(|text| markdown::convert(text, &self.palette.accent)) {
            components.push((format!("<mj-text padding-bottom=\"0\">{}</mj-text>", text.html), text.plain));
        }
        if let Some(label) = &block.button {
            let mjml = format!("<mj-button align=\"center\"{href}>{}</mj-button>", escape_plain_text(label));
            components.push((mjml, format!("{label}: {link}")));
        }
        components.extend(block.cart.as_ref().map(|cart| self.cart(cart)));
        if block.code.is_some() {
            let code = format!("{{{{ vars.{} }}}}", code_variable(index));
            let style = format!("display:inline-block;padding:12px 20px;border:2px dashed {}", self.palette.accent);
            let mjml = format!(
                "<mj-text align=\"center\" font-size=\"22px\" font-family=\"{MONOSPACE}\">\
                 <b style=\"{style}\">{code}</b></mj-text>"
            );
            components.push((mjml, code));
        }
        if block.divider {
            let mjml = "<mj-divider border-width=\"1px\" border-color=\"#dddddd\" />";
            components.push((mjml.to_owned(), "---".to_owned()));
        }
        components
    }

    /// Opens or closes the column that blocks share.
    fn set_shared_column(&mut self, is_open: bool) {
        match (std::mem::replace(&mut self.has_shared_column, is_open), is_open) {
            (false, true) => self.push("<mj-section background-color=\"#ffffff\"><mj-column>", ""),
            (true, false) => self.push("</mj-column></mj-section>\n", ""),
            _ => {}
        }
    }

    fn products(&mut self, index: usize, products: &ProductsBlock) {
        let fill = |pattern| {
            self.item(pattern, &["item"], products.currency.as_ref()).replace("ITEMS", &products_variable(index))
        };
        let [mjml, text] = [include_str!("products.mjml"), include_str!("products.txt")].map(fill);
        self.push(&mjml, &text);
    }

    /// Returns the MJML and the plain text of a cart: a row for each item in the event's list, or else for the event
    /// itself.
    fn cart(&self, block: &CartBlock) -> (String, String) {
        let list = format!("cart['{}']", block.items);
        let rows = |pattern: &str| {
            let row = self.item(pattern, &["item", "cart"], block.currency.as_ref());
            format!(
                "{{% assign cart = event.properties %}}\
                 {{% if {list} %}}{{% for item in {list} limit: {CART_ITEMS_MAX} %}}{row}{{% endfor %}}\
                 {{% elsif cart.name or cart.title %}}{{% assign item = cart %}}{row}{{% endif %}}"
            )
        };
        let end = if self.language.is_right_to_left() { "left" } else { "right" };
        let table = format!(
            "<mj-text font-size=\"15px\"><table role=\"presentation\" width=\"100%\" cellpadding=\"6\">{}</table></mj-text>",
            rows(&include_str!("cart.mjml").replace("END", end))
        );
        (table, rows(include_str!("cart.txt")))
    }

    /// Fills in the `NAME` and the `PRICE` of an item's pattern. The price has the `currency` of the first of `owners`
    /// that states one, and only otherwise that of the block.
    fn item(&self, pattern: &str, owners: &[&str], currency: Option<&String>) -> String {
        let fallback = currency.map_or_default(|code| format!(" | local_money: '{code}'"));
        let prices = owners.iter().map(|owner| {
            (format!("{owner}.currency != blank"), format!("{{{{ item.price | local_money: {owner}.currency }}}}"))
        });
        let tag = self.language.to_string().to_lowercase().replace('-', "_");
        let mut suffixes = vec![format!("_{tag}"), format!("_{}", tag.split('_').next().unwrap_or_default())];
        suffixes.dedup();
        suffixes.retain(|_| self.is_translation);
        let fields = suffixes.iter().flat_map(|suffix| [format!("title{suffix}"), format!("name{suffix}")]);
        let names = fields
            .chain(["title".to_owned()])
            .map(|field| (format!("item.{field}"), format!("{{{{ item.{field} }}}}")));
        pattern
            .replace("NAME", &first_of(names, "{{ item.name | default: '' }}"))
            .replace("PRICE", &first_of(prices, &format!("{{{{ item.price{fallback} }}}}")))
    }

    fn footer_link(&mut self, label: Text, url: &str) {
        let label = literal(self.brand.text(label, &self.language));
        self.push(
            &format!(
                "<a href=\"{}\" style=\"color:{FOOTER_COLOUR}\">{}</a><br />",
                escape_plain_text(url),
                escape_plain_text(&label)
            ),
            &format!("{label}: {url}\n"),
        );
    }

    fn begin(&mut self, field: String) {
        self.origins.push(BlockOrigin { field, text_start: self.text.len(), mjml_start: self.mjml.len() });
    }

    fn push(&mut self, mjml: &str, text: &str) {
        self.mjml.push_str(mjml);
        self.text.push_str(text);
    }
}

/// Returns the plain text of a component, followed by an empty line.
fn paragraph(text: &str) -> String {
    if text.trim().is_empty() { String::new() } else { format!("{}\n\n", text.trim()) }
}

/// Returns the Liquid that prints the first of `choices` whose condition holds. There must be at least one.
fn first_of(choices: impl Iterator<Item = (String, String)>, otherwise: &str) -> String {
    let branches: Vec<_> = choices.map(|(condition, output)| format!("{condition} %}}{output}")).collect();
    format!("{{% if {}{{% else %}}{otherwise}{{% endif %}}", branches.join("{% elsif "))
}

/// Returns the brand's logo, or else its name. Many email clients do not show a logo with a `data:` URL.
fn header(brand: &Brand, background: &str) -> String {
    let name = escape_plain_text(&literal(brand.name.as_deref().unwrap_or_default()));
    let Some(url) = brand.logo.as_ref().filter(|url| !url.starts_with("data:")) else { return name };
    // A forced dark mode inverts colours but not images, so a dark logo stays visible on a gradient.
    format!(
        "<img src=\"{}\" alt=\"{name}\" height=\"48\" style=\"height:48px;max-width:100%;padding:6px;border-radius:6px;\
         background-image:linear-gradient({background},{background})\" />",
        escape_plain_text(&literal(url))
    )
}
