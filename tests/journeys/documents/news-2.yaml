# Changes from weekly to daily.
kind: Journey
id: news
category: transactional
entry: {schedule: {cron: "0 9 * * *"}}
steps: [{id: done, exit: done}]
---
# Changes from daily to weekly.
kind: Journey
id: mornings
category: transactional
entry: {schedule: {cron: "0 9 * * mon"}}
steps: [{id: done, exit: done}]
