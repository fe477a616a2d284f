package shop;

import baton.v1.Event;
import baton.v1.EventResult;
import baton.v1.EventServiceGrpc;
import baton.v1.IngestRequest;
import baton.v1.MessageServiceGrpc;
import baton.v1.Retry;
import baton.v1.SendMessageRequest;
import baton.v1.SendMessageResponse;
import io.grpc.Channel;
import io.grpc.Deadline;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.IntStream;

/**
 * Repeats calls until they have a final result. A call that cannot succeed throws its {@link StatusRuntimeException}.
 * After any exception, it is safe to make the same call again. Threads can share a client.
 */
final class RetryingClient {
  /** Under load, a request can queue for 7 seconds. */
  private static final long CALL_SECONDS_MAX = 10;

  private static final long BACKOFF_MS_MIN = 100;
  private static final long BACKOFF_MS_MAX = 5_000;

  /** After these, another attempt may succeed. */
  private static final Set<Status.Code> TRANSIENT =
      Set.of(
          Status.Code.CANCELLED,
          Status.Code.DEADLINE_EXCEEDED,
          Status.Code.RESOURCE_EXHAUSTED,
          Status.Code.UNAVAILABLE,
          Status.Code.UNKNOWN);

  private final EventServiceGrpc.EventServiceBlockingStub eventService;
  private final MessageServiceGrpc.MessageServiceBlockingStub messageService;
  private final Duration timeout;

  /** Creates a client whose methods give up after {@code timeout}. */
  RetryingClient(Channel channel, Duration timeout) {
    this.eventService = EventServiceGrpc.newBlockingStub(channel).withCompression("gzip");
    this.messageService = MessageServiceGrpc.newBlockingStub(channel).withCompression("gzip");
    this.timeout = timeout;
  }

  /**
   * Sends up to 1,000 events of at most 4 MiB in total, until each is accepted, a duplicate or rejected.
   *
   * <p>The results {@code retry} and {@code unknown} arrive inside a successful response, so gRPC's own retries do not
   * see them.
   */
  List<EventResult> ingest(List<Event> events) throws InterruptedException, TimeoutException {
    EventResult[] results = new EventResult[events.size()];
    List<Integer> pending = IntStream.range(0, events.size()).boxed().toList();
    Attempts attempts = new Attempts(timeout);
    while (!pending.isEmpty()) {
      // The events without a final result keep their order and their message ids.
      IngestRequest request =
          IngestRequest.newBuilder().addAllEvents(pending.stream().map(events::get).toList()).build();
      List<EventResult> latest;
      try {
        latest = eventService.withDeadline(attempts.callDeadline()).ingest(request).getResultsList();
      } catch (StatusRuntimeException failure) {
        attempts.waitAfter(failure);
        continue;
      }
      List<Integer> remaining = new ArrayList<>();
      long waitMs = 0;
      for (int position = 0; position < pending.size(); position++) {
        int index = pending.get(position);
        EventResult result = latest.get(position);
        switch (result.getResultCase()) {
          case ACCEPTED, DUPLICATE, REJECTED -> results[index] = result;
          case RETRY -> {
            Retry retry = result.getRetry();
            System.err.println(events.get(index).getMessageId() + ": retry: " + retry.getReason());
            Duration after = Duration.ofSeconds(retry.getAfter().getSeconds(), retry.getAfter().getNanos());
            waitMs = Math.max(waitMs, after.toMillis());
            remaining.add(index);
          }
          default -> {
            System.err.println(events.get(index).getMessageId() + ": unknown");
            remaining.add(index);
          }
        }
      }
      pending = remaining;
      if (!pending.isEmpty()) {
        attempts.waitAtLeast(waitMs);
      }
    }
    return List.of(results);
  }

  /** Sends one template. However often the call is repeated, its idempotency key stands for one message. */
  SendMessageResponse send(SendMessageRequest request) throws InterruptedException, TimeoutException {
    Attempts attempts = new Attempts(timeout);
    while (true) {
      try {
        return messageService.withDeadline(attempts.callDeadline()).send(request);
      } catch (StatusRuntimeException failure) {
        attempts.waitAfter(failure);
      }
    }
  }

  /** The deadline and the backoff that the attempts of one call share. */
  private static final class Attempts {
    private final Deadline end;
    private long backoffMs = BACKOFF_MS_MIN;

    Attempts(Duration timeout) {
      end = Deadline.after(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }

    Deadline callDeadline() {
      return Deadline.after(CALL_SECONDS_MAX, TimeUnit.SECONDS).minimum(end);
    }

    /** Waits for the next attempt, or throws the failure if it is permanent. */
    void waitAfter(StatusRuntimeException failure) throws InterruptedException, TimeoutException {
      if (!TRANSIENT.contains(failure.getStatus().getCode())) {
        throw failure;
      }
      // Only the innermost cause names a fault of the connection, such as an untrusted certificate.
      Throwable cause = failure;
      while (cause.getCause() != null) {
        cause = cause.getCause();
      }
      System.err.println("the call failed: " + cause);
      waitAtLeast(0);
    }

    void waitAtLeast(long waitMs) throws InterruptedException, TimeoutException {
      // The jitter keeps callers that failed together from returning together.
      long pauseMs = Math.max(waitMs, backoffMs / 2) + ThreadLocalRandom.current().nextLong(backoffMs / 2);
      if (pauseMs >= end.timeRemaining(TimeUnit.MILLISECONDS)) {
        throw new TimeoutException("no final result");
      }
      Thread.sleep(pauseMs);
      backoffMs = Math.min(2 * backoffMs, BACKOFF_MS_MAX);
    }
  }
}
