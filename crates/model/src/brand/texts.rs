//! The built-in translations for the web pages that recipients see, such as the unsubscribe page. `{}` is a placeholder
//! for a value, such as the name of a topic.

/// The built-in languages, in the order of each text's translations. The first is the fallback.
pub const LANGUAGES: [&str; 4] = ["en", "de", "fr", "es"];

macro_rules! texts {
    ($($variant:ident $name:literal [$english:literal, $($other:literal),*])*) => {
        /// Identifies a translatable text.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Text {
            $(#[doc = concat!("`", $name, "`")] $variant,)*
        }

        impl Text {
            /// Every text.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// Returns the name under which a brand overrides this text.
            pub fn name(self) -> &'static str {
                [$($name),*][self as usize]
            }

            /// Returns the translation for each of the [`LANGUAGES`].
            pub fn built_in(self) -> [&'static str; 4] {
                [$([$english, $($other),*]),*][self as usize]
            }
        }
    };
}

texts! {
    Heading "heading" ["Your subscriptions", "Ihre Abonnements", "Vos abonnements", "Tus suscripciones"]
    ForAddress "for_address" ["for {}", "für {}", "pour {}", "para {}"]
    Why "why" ["Why did I get this?", "Warum bekomme ich das?", "Pourquoi ce message\u{a0}?", "¿Por qué recibo esto?"]
    SentUnder "sent_under" [
        "This message belongs to the topic “{}”.",
        "Diese Nachricht gehört zum Thema „{}“.",
        "Ce message relève du thème «\u{a0}{}\u{a0}».",
        "Este mensaje pertenece al tema «{}»."
    ]
    SubscribedOn "subscribed_on" [
        "You subscribed on {}.",
        "Sie haben es am {} abonniert.",
        "Votre abonnement date du {}.",
        "Te suscribiste el {}."
    ]
    Date "date" ["YYYY-MM-DD", "DD.MM.YYYY", "DD/MM/YYYY", "DD/MM/YYYY"]
    Unsubscribe "unsubscribe" [
        "Unsubscribe from “{}”",
        "„{}“ abbestellen",
        "Se désabonner de «\u{a0}{}\u{a0}»",
        "Darse de baja de «{}»"
    ]
    NotSubscribed "not_subscribed" [
        "You are not subscribed to “{}”.",
        "Sie haben „{}“ nicht abonniert.",
        "Vous n’avez pas d’abonnement à «\u{a0}{}\u{a0}».",
        "No tienes una suscripción a «{}»."
    ]
    Topics "topics" ["Your topics", "Ihre Themen", "Vos thèmes", "Tus temas"]
    Email "email" ["Email", "E-Mail", "E-mail", "Correo electrónico"]
    Sms "sms" ["SMS", "SMS", "SMS", "SMS"]
    Whatsapp "whatsapp" ["WhatsApp", "WhatsApp", "WhatsApp", "WhatsApp"]
    Voice "voice" ["Phone calls", "Anrufe", "Appels téléphoniques", "Llamadas"]
    Push "push" ["Push", "Push", "Notifications", "Notificaciones"]
    Chat "chat" ["Chat", "Chat", "Chat", "Chat"]
    Inbox "inbox" ["In the app", "In der App", "Dans l’application", "En la aplicación"]
    Webhook "webhook" ["Other", "Sonstige", "Autres", "Otros"]
    Save "save" ["Save preferences", "Auswahl speichern", "Enregistrer mes choix", "Guardar preferencias"]
    AllHeading "all_heading" [
        "No more marketing at all?",
        "Gar keine Werbung mehr?",
        "Plus aucune publicité\u{a0}?",
        "¿No quieres más publicidad?"
    ]
    AllExplained "all_explained" [
        "This applies to every channel, and to future topics too.",
        "Das gilt für alle Kanäle und auch für künftige Themen.",
        "Cela vaut pour tous les canaux, ainsi que pour les futurs thèmes.",
        "Se aplica a todos los canales y también a los temas futuros."
    ]
    Essential "essential" [
        "You will still receive essential messages, such as receipts.",
        "Notwendige Nachrichten wie Rechnungen erhalten Sie weiterhin.",
        "Vous recevrez toujours les messages essentiels, comme les reçus.",
        "Seguirás recibiendo los mensajes esenciales, como los recibos."
    ]
    UnsubscribeAll "unsubscribe_all" [
        "Unsubscribe from all",
        "Alles abbestellen",
        "Se désabonner de tout",
        "Darse de baja de todo"
    ]
    Unsubscribed "unsubscribed" [
        "You have been unsubscribed from “{}”",
        "„{}“ ist abbestellt",
        "Vous ne recevrez plus «\u{a0}{}\u{a0}»",
        "Te has dado de baja de «{}»"
    ]
    UnsubscribedAll "unsubscribed_all" [
        "You have been unsubscribed",
        "Sie haben alles abbestellt",
        "Votre désabonnement est enregistré",
        "Te has dado de baja"
    ]
    Saved "saved" [
        "Your preferences have been saved",
        "Ihre Auswahl ist gespeichert",
        "Vos choix sont enregistrés",
        "Tus preferencias se han guardado"
    ]
    Blocked "blocked" [
        "We cannot send you marketing at the moment, even if you subscribe. Please contact us to change that.",
        "Wir können Ihnen derzeit auch mit Abonnement keine Werbung senden. Wenden Sie sich an uns, um das zu ändern.",
        "Nous ne pouvons pas vous envoyer de publicité pour le moment, même si vous vous abonnez. Contactez-nous pour y remédier.",
        "Por ahora no podemos enviarte publicidad, aunque te suscribas. Ponte en contacto con nosotros para cambiarlo."
    ]
    Mistake "mistake" [
        "Was that a mistake?",
        "War das ein Versehen?",
        "C’était une erreur\u{a0}?",
        "¿Ha sido un error?"
    ]
    FooterLink "footer_link" [
        "Unsubscribe or change your preferences",
        "Abbestellen oder Einstellungen ändern",
        "Se désabonner ou modifier vos préférences",
        "Darse de baja o cambiar tus preferencias"
    ]
    ViewInBrowser "view_in_browser" ["View in browser", "Im Browser ansehen", "Voir dans le navigateur", "Ver en el navegador"]
    EmailAddress "email_address" ["Email address", "E-Mail-Adresse", "Adresse e-mail", "Correo electrónico"]
    FirstName "first_name" ["First name", "Vorname", "Prénom", "Nombre"]
    SignUp "sign_up" ["Subscribe", "Abonnieren", "S’abonner", "Suscribirse"]
    InvalidAddress "invalid_address" [
        "Enter an address such as name@example.org.",
        "Geben Sie eine Adresse wie name@example.org ein.",
        "Saisissez une adresse comme nom@example.org.",
        "Escribe una dirección como nombre@example.org."
    ]
    CheckInbox "check_inbox" [
        "To finish, follow the link in our email. We send it at most once a day.",
        "Folgen Sie zum Abschluss dem Link in unserer E-Mail. Wir senden sie höchstens einmal am Tag.",
        "Pour terminer, suivez le lien dans notre e-mail. Nous l’envoyons au plus une fois par jour.",
        "Para terminar, sigue el enlace de nuestro correo. Lo enviamos como máximo una vez al día."
    ]
    ConfirmHeading "confirm_heading" [
        "Confirm your subscription",
        "Bestätigen Sie Ihre Anmeldung",
        "Confirmez votre inscription",
        "Confirma tu suscripción"
    ]
    ConfirmStatement "confirm_statement" [
        "I want to receive these messages, and can unsubscribe at any time.",
        "Ich möchte diese Nachrichten erhalten und kann sie jederzeit abbestellen.",
        "Je souhaite recevoir ces messages et je peux me désabonner à tout moment.",
        "Quiero recibir estos mensajes y puedo darme de baja en cualquier momento."
    ]
    Confirm "confirm" ["Confirm", "Bestätigen", "Confirmer", "Confirmar"]
    Confirmed "confirmed" [
        "Your subscription is confirmed.",
        "Ihre Anmeldung ist bestätigt.",
        "Votre inscription est confirmée.",
        "Tu suscripción está confirmada."
    ]
    ConfirmedBefore "confirmed_before" [
        "You have already confirmed with this link.",
        "Sie haben mit diesem Link bereits bestätigt.",
        "Vous avez déjà confirmé avec ce lien.",
        "Ya has confirmado con este enlace."
    ]
    SignUpAgain "sign_up_again" [
        "Please sign up again to get a new one.",
        "Bitte melden Sie sich erneut an, um einen neuen zu erhalten.",
        "Veuillez vous réinscrire pour en recevoir un nouveau.",
        "Vuelve a suscribirte para recibir uno nuevo."
    ]
    AnswerHeading "answer_heading" [
        "Your answer is {}",
        "Ihre Antwort ist {}",
        "Votre réponse est {}",
        "Tu respuesta es {}"
    ]
    Comment "comment" [
        "Would you like to add a comment?",
        "Möchten Sie etwas ergänzen?",
        "Souhaitez-vous ajouter un commentaire\u{a0}?",
        "¿Quieres añadir un comentario?"
    ]
    SendAnswer "send_answer" ["Send your answer", "Antwort senden", "Envoyer ma réponse", "Enviar respuesta"]
    OtherAnswer "other_answer" [
        "To give another answer, choose it in the message.",
        "Eine andere Antwort können Sie in der Nachricht wählen.",
        "Pour donner une autre réponse, choisissez-la dans le message.",
        "Para dar otra respuesta, elígela en el mensaje."
    ]
    Thanks "thanks" ["Thank you", "Vielen Dank", "Merci", "Gracias"]
    Answered "answered" [
        "We have received your answer.",
        "Wir haben Ihre Antwort erhalten.",
        "Nous avons bien reçu votre réponse.",
        "Hemos recibido tu respuesta."
    ]
    AnsweredBefore "answered_before" [
        "You have already answered this question. Your first answer counts.",
        "Sie haben diese Frage bereits beantwortet. Ihre erste Antwort zählt.",
        "Vous avez déjà répondu à cette question. Seule votre première réponse compte.",
        "Ya has respondido a esta pregunta. Solo cuenta tu primera respuesta."
    ]
    SurveyEnded "survey_ended" [
        "This survey has ended.",
        "Diese Umfrage ist beendet.",
        "Cette enquête est terminée.",
        "Esta encuesta ha terminado."
    ]
    EmailGone "email_gone" [
        "This email is no longer available online.",
        "Diese E-Mail ist online nicht mehr verfügbar.",
        "Cet e-mail n’est plus disponible en ligne.",
        "Este correo ya no está disponible en línea."
    ]
    Expired "expired" [
        "This link has expired",
        "Dieser Link ist abgelaufen",
        "Ce lien a expiré",
        "Este enlace ha caducado"
    ]
    Broken "broken" [
        "This link does not work",
        "Dieser Link funktioniert nicht",
        "Ce lien ne fonctionne pas",
        "Este enlace no funciona"
    ]
    NotUnderstood "not_understood" [
        "We could not process your request",
        "Wir konnten Ihre Anfrage nicht verarbeiten",
        "Nous n’avons pas pu traiter votre demande",
        "No hemos podido procesar tu solicitud"
    ]
    OpenAgain "open_again" [
        "Please open the link in the message again. If that does not help, reply to the message with your request.",
        "Bitte öffnen Sie den Link in der Nachricht erneut. Hilft das nicht, antworten Sie mit Ihrem Anliegen.",
        "Veuillez rouvrir le lien du message. Si cela ne suffit pas, répondez au message avec votre demande.",
        "Vuelve a abrir el enlace del mensaje. Si no funciona, responde al mensaje con tu solicitud."
    ]
    Busy "busy" [
        "Please try again in a minute",
        "Bitte versuchen Sie es in einer Minute erneut",
        "Veuillez réessayer dans une minute",
        "Vuelve a intentarlo en un minuto"
    ]
    SafeToRepeat "safe_to_repeat" [
        "It is safe to submit the same choice again.",
        "Sie können dieselbe Auswahl bedenkenlos erneut senden.",
        "Vous pouvez renvoyer le même choix sans risque.",
        "Puedes volver a enviar la misma elección sin problema."
    ]
    TestHeading "test_heading" [
        "This link is from a test message",
        "Dieser Link stammt aus einer Testnachricht",
        "Ce lien provient d’un message de test",
        "Este enlace es de un mensaje de prueba"
    ]
    TestExplained "test_explained" [
        "In a real message, it opens the recipient’s own page.",
        "In einer echten Nachricht öffnet er die persönliche Seite.",
        "Dans un vrai message, il ouvre la page du destinataire.",
        "En un mensaje real, abre la página del destinatario."
    ]
    Imprint "imprint" ["Legal notice", "Impressum", "Mentions légales", "Aviso legal"]
    Privacy "privacy" ["Privacy", "Datenschutz", "Confidentialité", "Privacidad"]
    Language "language" ["English", "Deutsch", "Français", "Español"]
}
