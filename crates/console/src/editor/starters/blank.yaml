kind: Journey
id: new
category: marketing
entry:
  event: ""
running: {policy: follow}
steps: []
