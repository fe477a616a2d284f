kind: Channel
id: email
type: email
---
kind: Policy
id: night
applies_to: all
checks:
  - quiet_hours: {from: "21:00", to: "08:00", channels: [email]}
---
kind: Journey
id: confirmation
category: transactional
entry:
  event: [Booking Created, Booking Moved]
  key: event.properties.booking_id
# A delayed webhook must not confirm a time that has changed since.
reentry: {on_duplicate_key: restart}
exit:
  - {event: Booking Cancelled, match: key, reason: cancelled}
steps:
  - id: confirm
    message:
      channel: email
      template:
        subject: Your appointment
        text: >-
          We expect you on {{ context.start | local_date: "%A %-d %B at %X" }}.
          The price is {{ context.price | local_money: "EUR" }}.
        languages:
          de:
            subject: Ihr Termin
            text: >-
              Wir erwarten Sie am {{ context.start | local_date: "%A, %-d. %B, um %X" }} Uhr.
              Der Preis beträgt {{ context.price | local_money: "EUR" }}.
---
kind: Journey
id: reminder
category: service
entry:
  event: [Booking Created, Booking Moved]
  key: event.properties.booking_id
reentry: {on_duplicate_key: restart}
exit:
  - {event: Booking Cancelled, match: key, reason: cancelled}
  # Quiet hours can defer the reminder until after the appointment.
  - {when: now > timestamp(context.start), reason: started}
steps:
  - id: wait
    delay:
      until: {at: context.start, offset: -2h}
  - id: remind
    message:
      channel: email
      template:
        subject: 'Reminder: your appointment at {{ context.start | local_date: "%X" }}'
        text: We look forward to seeing you.
        languages:
          de:
            subject: 'Erinnerung: Ihr Termin um {{ context.start | local_date: "%X" }} Uhr'
            text: Wir freuen uns auf Sie.
