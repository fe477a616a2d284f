package shop;

import baton.v1.Event;
import baton.v1.EventResult;
import baton.v1.EventType;
import baton.v1.EventWarning;
import baton.v1.SendMessageRequest;
import baton.v1.SendMessageResponse;
import com.google.protobuf.Struct;
import com.google.protobuf.Value;
import io.grpc.ManagedChannel;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Sends two events and a login code for the customer in its argument. It reads BATON_ENDPOINT, BATON_CA and BATON_KEY
 * from the environment.
 */
public final class Main {
  private Main() {}

  public static void main(String[] arguments) throws IOException, InterruptedException, TimeoutException {
    if (arguments.length != 1) {
      throw new IllegalArgumentException("expected one argument: the id of a customer");
    }
    Map<String, String> environment = System.getenv();
    ManagedChannel channel =
        Channels.connect(
            environment.getOrDefault("BATON_ENDPOINT", "http://127.0.0.1:7400"),
            environment.getOrDefault("BATON_CA", ""),
            environment.getOrDefault("BATON_KEY", ""));
    try {
      RetryingClient client = new RetryingClient(channel, Duration.ofMinutes(1));
      reportOrder(client, arguments[0]);
      sendLoginCode(client, arguments[0]);
    } finally {
      channel.shutdownNow().awaitTermination(5, TimeUnit.SECONDS);
    }
  }

  private static void reportOrder(RetryingClient client, String customer)
      throws InterruptedException, TimeoutException {
    Value email = Value.newBuilder().setStringValue(customer + "@example.com").build();
    // The message ids come from the shop's own data, so they are the same after a crash.
    List<Event> events =
        List.of(
            Event.newBuilder()
                .setCustomerId(customer)
                .setMessageId("signup-" + customer)
                .setType(EventType.EVENT_TYPE_IDENTIFY)
                .setTraits(Struct.newBuilder().putFields("email", email))
                .build(),
            Event.newBuilder()
                .setCustomerId(customer)
                .setMessageId("order-6001")
                .setType(EventType.EVENT_TYPE_TRACK)
                .setName("Order Completed")
                // Instead of a Struct, you can pass the output of a JSON library, which keeps 64-bit integers exact.
                .setPropertiesJson("{\"order_id\": \"6001\", \"total\": 42.5}")
                .build());
    List<EventResult> results = client.ingest(events);
    for (int index = 0; index < events.size(); index++) {
      String id = events.get(index).getMessageId();
      EventResult result = results.get(index);
      if (result.hasAccepted()) {
        System.out.println(id + " accepted");
        logWarnings(id, result.getAccepted().getWarningsList());
      } else if (result.hasDuplicate()) {
        System.out.println(id + " duplicate");
        logWarnings(id, result.getDuplicate().getWarningsList());
      } else {
        System.out.println(id + " rejected");
        System.err.println(id + ": " + result.getRejected().getField() + ": " + result.getRejected().getMessage());
      }
    }
  }

  private static void sendLoginCode(RetryingClient client, String customer)
      throws InterruptedException, TimeoutException {
    String key = "login-1";
    SendMessageResponse response =
        client.send(
            SendMessageRequest.newBuilder()
                .setCustomerId(customer)
                .setTemplate("login-code")
                .setIdempotencyKey(key)
                .setPropertiesJson("{\"code\": \"481516\"}")
                .build());
    logWarnings(key, response.getWarningsList());
    if (response.getMessageId().isEmpty()) {
      System.out.println(key + " has no message: " + response.getState() + " " + response.getReason());
    } else {
      System.out.println(key + " is message " + response.getMessageId());
    }
  }

  private static void logWarnings(String id, List<EventWarning> warnings) {
    for (EventWarning warning : warnings) {
      System.err.println(id + ": warning: " + warning.getMessage());
    }
  }
}
