package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	batonv1 "example.com/shop/baton/v1"
)

const (
	// Under load, a request can queue for 7 seconds.
	callTimeout = 10 * time.Second
	backoffMin  = 100 * time.Millisecond
	backoffMax  = 5 * time.Second
)

// After these, another attempt may succeed.
var transient = []codes.Code{
	codes.Canceled, codes.DeadlineExceeded, codes.ResourceExhausted, codes.Unavailable, codes.Unknown,
}

// ingest sends up to 1,000 events of at most 4 MiB in total, until each is accepted, a duplicate or rejected. After an
// error, it is safe to call it again with the same events.
//
// The results `retry` and `unknown` arrive inside a successful response, so gRPC's own retries do not see them.
func ingest(
	ctx context.Context, client batonv1.EventServiceClient, events []*batonv1.Event,
) ([]*batonv1.EventResult, error) {
	results := make([]*batonv1.EventResult, len(events))
	err := repeat(ctx, func(ctx context.Context) (done bool, wait time.Duration, err error) {
		// The events without a final result keep their order and their message ids.
		var pending []int
		request := &batonv1.IngestRequest{}
		for index, event := range events {
			if results[index] == nil {
				pending = append(pending, index)
				request.Events = append(request.Events, event)
			}
		}
		response, err := client.Ingest(ctx, request)
		if err != nil {
			return false, 0, err
		}
		for position, result := range response.GetResults() {
			index := pending[position]
			switch outcome := result.GetResult().(type) {
			case *batonv1.EventResult_Accepted, *batonv1.EventResult_Duplicate, *batonv1.EventResult_Rejected:
				results[index] = result
			case *batonv1.EventResult_Retry:
				log.Printf("%s: retry: %s", events[index].GetMessageId(), outcome.Retry.GetReason())
				wait = max(wait, outcome.Retry.GetAfter().AsDuration())
			default:
				log.Printf("%s: unknown", events[index].GetMessageId())
			}
		}
		return !slices.Contains(results, nil), wait, nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// send sends one template. However often the call is repeated, its idempotency key stands for one message.
func send(
	ctx context.Context, client batonv1.MessageServiceClient, request *batonv1.SendMessageRequest,
) (*batonv1.SendMessageResponse, error) {
	var response *batonv1.SendMessageResponse
	err := repeat(ctx, func(ctx context.Context) (done bool, wait time.Duration, err error) {
		response, err = client.Send(ctx, request)
		return true, 0, err
	})
	return response, err
}

// repeat makes attempts until one is done, one fails permanently, or the context ends. An attempt that is not done
// returns the least time to wait.
func repeat(ctx context.Context, attempt func(context.Context) (done bool, wait time.Duration, err error)) error {
	for backoff := backoffMin; ; backoff = min(2*backoff, backoffMax) {
		call, cancel := context.WithTimeout(ctx, callTimeout)
		done, wait, err := attempt(call)
		cancel()
		if err != nil {
			if !slices.Contains(transient, status.Code(err)) {
				return err
			}
			log.Printf("the call failed: %v", err)
		} else if done {
			return nil
		}
		// The jitter keeps callers that failed together from returning together.
		select {
		case <-time.After(max(wait, backoff/2) + rand.N(backoff/2)):
		case <-ctx.Done():
			return fmt.Errorf("no final result: %w", context.Cause(ctx))
		}
	}
}
