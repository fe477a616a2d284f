//! Derives the MJML and the plain text of an email from its blocks and the brand. Both are then ordinary Liquid.

use baton_model::brand::{Brand, Palette, Text, Typeface};
use baton_model::language::Language;

use super::markdown::{self, escape_plain_text, literal};
use super::{BlockOrigin, TemplateContent};
use crate::document::block::{EmailBlock, ProductsBlock, products_variable};

const SANS_SERIF: &str = "Helvetica, Arial, sans-serif";
const SERIF: &str = "Georgia, serif";

/// Has a contrast of 4.5 on every background of a [`Palette`].
const FOOTER_COLOUR: &str = "#55555c";

/// Builds the MJML and the plain text of an email, block by block.
pub(crate) struct EmailLayout<'b> {
    brand: &'b Brand,
    palette: Palette,
    language: Language,
    mjml: String,
    text: String,
    origins: Vec<BlockOrigin>,
}

impl<'b> EmailLayout<'b> {
    /// Begins with the header. `field` is that of the preview text.
    pub(crate) fn new(brand: &'b Brand, language: Language, field: String, preview_text: Option<&str>) -> Self {
        let palette = brand.palette();
        let mjml = format!(
            include_str!("layout.mjml"),
            language = language,
            title = escape_plain_text(&literal(brand.name.as_deref().unwrap_or(brand.text(Text::Email, &language)))),
            preview = escape_plain_text(preview_text.unwrap_or_default()),
            body_font = SANS_SERIF,
            heading_font = if brand.typeface == Typeface::Serif { SERIF } else { SANS_SERIF },
            accent = palette.accent,
            background = palette.background,
            header = header(brand)
        );
        Self {
            brand,
            palette,
            language,
            mjml,
            text: String::new(),
            origins: vec![BlockOrigin { field, text_start: 0, mjml_start: 0 }],
        }
    }

    /// Appends a block, which must be valid.
    pub(crate) fn add(&mut self, index: usize, field: String, block: &EmailBlock) {
        self.begin(field);
        let condition = block.condition.as_ref().map(|condition| format!("{{% if {condition} %}}")).unwrap_or_default();
        self.push(&condition, &condition);
        self.push(&format!("<mj-section background-color=\"#ffffff\" css-class=\"block-{index}\">"), "");
        let link = block.link.as_deref().unwrap_or_default().trim();
        let href = if link.is_empty() { String::new() } else { format!(" href=\"{}\"", escape_plain_text(link)) };
        if let Some(heading) = &block.heading {
            self.column(
                &format!(
                    "<mj-text mj-class=\"heading\"><h1 style=\"margin:0;font-size:26px\">{}</h1></mj-text>",
                    escape_plain_text(heading)
                ),
                heading,
            );
        }
        if let Some(image) = &block.image {
            let description = block.description.as_deref().unwrap_or_default();
            self.column(
                &format!(
                    "<mj-image src=\"{}\" alt=\"{}\"{href} />",
                    escape_plain_text(image),
                    escape_plain_text(description)
                ),
                &format!("{description} {link}"),
            );
        }
        if let Some(Ok(text)) = block.text.as_ref().map(|text| markdown::convert(text, &self.palette.accent)) {
            self.column(&format!("<mj-text padding-bottom=\"0\">{}</mj-text>", text.html), &text.plain);
        }
        if let Some(label) = &block.button {
            self.column(
                &format!("<mj-button{href}>{}</mj-button>", escape_plain_text(label)),
                &format!("{label}: {link}"),
            );
        }
        if let Some(products) = &block.products {
            self.products(index, products);
        }
        if block.divider {
            self.column("<mj-divider border-width=\"1px\" border-color=\"#dddddd\" />", "---");
        }
        if let Some(mjml) = &block.mjml {
            self.column(mjml, "");
        }
        self.push("</mj-section>\n", "");
        if block.condition.is_some() {
            self.push("{% endif %}", "{% endif %}");
        }
    }

    /// Ends with the footer, and sets the bodies of `texts`.
    pub(crate) fn finish(mut self, content: &mut TemplateContent) {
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
        self.push("{% if unsubscribe_url %}", "{% if unsubscribe_url %}");
        self.footer_link(Text::FooterLink, "{{ unsubscribe_url }}");
        self.push("{% endif %}</mj-text></mj-column></mj-section></mj-body></mjml>", "{% endif %}");
        content.text = self.text;
        content.mjml = Some(self.mjml);
        content.origins = self.origins;
    }

    fn products(&mut self, index: usize, products: &ProductsBlock) {
        let money = products.currency.as_ref().map(|code| format!(" | money: '{code}'")).unwrap_or_default();
        let fill = |pattern: &str| pattern.replace("ITEMS", &products_variable(index)).replace(" MONEY", &money);
        self.push(&fill(include_str!("products.mjml")), &fill(include_str!("products.txt")));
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

    fn column(&mut self, mjml: &str, text: &str) {
        self.push(&format!("<mj-column>{mjml}</mj-column>"), text.trim());
        if !text.trim().is_empty() {
            self.text.push_str("\n\n");
        }
    }

    fn push(&mut self, mjml: &str, text: &str) {
        self.mjml.push_str(mjml);
        self.text.push_str(text);
    }
}

/// Returns the brand's header. It omits a logo with a `data:` URL, which many email clients do not show.
fn header(brand: &Brand) -> String {
    let name = escape_plain_text(&literal(brand.name.as_deref().unwrap_or_default()));
    match brand.logo.as_ref().filter(|url| !url.starts_with("data:")) {
        Some(url) => format!(
            "<img src=\"{}\" alt=\"\" height=\"48\" style=\"height:48px;max-width:100%\" /><br />{name}",
            escape_plain_text(&literal(url))
        ),
        None => name,
    }
}
