// Sends COUNT events with Segment's Node.js library, for the customers node-0 and so on.
import { Analytics } from "@segment/analytics-node";

const { HOST, KEY, COUNT, CUSTOMERS } = process.env;
const analytics = new Analytics({ writeKey: KEY, host: HOST, flushAt: 50 });
analytics.on("error", (error) => {
  console.error(error.reason);
  process.exitCode = 1;
});
for (let number = 0; number < COUNT; number++) {
  analytics.track({ userId: `node-${number % CUSTOMERS}`, event: "Counted", properties: { number } });
  if (number % 500 === 499) await analytics.flush({ timeout: 120_000 });
}
await analytics.closeAndFlush({ timeout: 120_000 });
