//! The STOP, START and HELP keywords with which people control messages to their phone number.

/// The meaning of a reply that consists of a keyword or an equivalent phrase.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReplyKeyword {
    /// Opts out of messages.
    Stop,
    /// Opts back in.
    Start,
    /// Asks who the sender is and how to opt out.
    Help,
    /// Opts out of marketing only, as `WhatsApp`'s button "Stop promotions" does.
    StopMarketing,
    /// Opts back in to marketing.
    ResumeMarketing,
}

/// The keywords of the FCC (47 CFR 64.1200) and of Canada's short codes, then those of other languages. `yes` is not an
/// opt-in, because it may answer a question.
#[rustfmt::skip]
const WORDS: [(ReplyKeyword, &[&str]); 3] = [
    (ReplyKeyword::Stop, &[
        "stop", "stopall", "quit", "end", "revoke", "optout", "cancel", "unsubscribe", "unsub", "arret", "arrêt",
        "stopp", "halt", "abmelden", "baja", "alto", "detener", "cancelar", "parar", "sair", "ferma", "afmelden",
        "zatrzymaj", "стоп", "остановить",
    ]),
    (ReplyKeyword::Start, &[
        "start", "unstop", "resume", "nonarret", "nonarrêt", "debut", "début", "anmelden", "alta", "iniciar",
        "aanmelden", "старт",
    ]),
    (ReplyKeyword::Help, &["help", "info", "aide", "hilfe", "ayuda", "ajuda", "aiuto", "hulp", "pomocy", "помощь"]),
];

/// On a button, these words usually end an appointment or a dialogue, and not all messages.
const AMBIGUOUS_BUTTONS: [&str; 7] = ["cancel", "cancelar", "end", "quit", "sair", "start", "iniciar"];

/// How the words of a phrase such as "Stop promotions" begin, in several languages.
const STOP_STEMS: [&str; 8] = ["stop", "unsubscribe", "arrêt", "arret", "detener", "parar", "interromp", "abbestell"];
const RESUME_STEMS: [&str; 5] = ["resume", "reanudar", "retomar", "reprendre", "riprendi"];
const MARKETING_STEMS: [&str; 6] = ["promo", "marketing", "offers", "ofertas", "aktionen", "werbung"];

/// What may accompany "stop" or "unsubscribe" without changing its meaning. Any other word may negate or narrow it.
#[rustfmt::skip]
const STOP_COMPANIONS: [&str; 21] = [
    "please", "pls", "plz", "thanks", "thank", "you", "now", "just", "me", "all", "the", "these", "it", "sending",
    "texting", "messaging", "contacting", "text", "texts", "messages", "sms",
];

impl ReplyKeyword {
    /// Parses the payload of a button.
    pub(crate) fn from_button(payload: &str) -> Option<Self> {
        Self::parse(payload).filter(|_| !AMBIGUOUS_BUTTONS.contains(&letters(payload).as_str()))
    }

    /// Parses the whole text as a keyword, ignoring case, spaces and punctuation.
    pub fn parse(text: &str) -> Option<Self> {
        let word = letters(text);
        let keyword = WORDS.into_iter().find_map(|(keyword, words)| words.contains(&word.as_str()).then_some(keyword));
        keyword.or_else(|| Self::about_marketing(text)).or_else(|| is_stop_phrase(text).then_some(Self::Stop))
    }

    /// Parses a verb and its object. Only an article may stand between them, so that "never stop promotions" is none.
    fn about_marketing(text: &str) -> Option<Self> {
        let words: Vec<_> = text.split([' ', '_', '-']).map(letters).filter(|word| !word.is_empty()).take(4).collect();
        let ([first, last] | [first, _, last]) = words.as_slice() else { return None };
        let begins = |word: &str, stems: &[&str]| stems.iter().any(|stem| word.starts_with(stem));
        let says = |verbs: &[&str]| {
            [(first, last), (last, first)]
                .iter()
                .any(|(verb, noun)| begins(verb, verbs) && begins(noun, &MARKETING_STEMS))
        };
        [(Self::StopMarketing, &STOP_STEMS[..]), (Self::ResumeMarketing, &RESUME_STEMS)]
            .into_iter()
            .find_map(|(keyword, verbs)| says(verbs).then_some(keyword))
    }

    /// Its name in events.
    pub fn name(self) -> &'static str {
        match self {
            Self::Stop => "stop",
            Self::Start => "start",
            Self::Help => "help",
            Self::StopMarketing => "stop_marketing",
            Self::ResumeMarketing => "resume_marketing",
        }
    }
}

/// Whether the text is a plain request to stop, such as "Please stop texting me".
fn is_stop_phrase(text: &str) -> bool {
    let mut words = text.split([' ', ',', '\n']).map(letters).filter(|word| !word.is_empty());
    let is_verb = |word: &str| matches!(word, "stop" | "unsubscribe");
    words.clone().any(|word| is_verb(&word)) && words.all(|word| is_verb(&word) || STOP_COMPANIONS.contains(&&*word))
}

/// Returns the letters and digits in lower case. Combining accents are dropped along with the punctuation.
fn letters(text: &str) -> String {
    text.chars().filter(|letter| letter.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}
