kind: Journey
id: new
category: marketing
topic: ""
purpose: ""
entry:
  schedule:
    at: T09:00
steps:
  - id: send
    message:
      channel: ""
      template: ""
