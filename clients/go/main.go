// Shop sends two events and a login code for the customer in its argument. It reads BATON_ENDPOINT, BATON_CA and
// BATON_KEY from the environment.
package main

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/protobuf/types/known/structpb"

	batonv1 "example.com/shop/baton/v1"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("expected one argument: the id of a customer")
	}
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(customer string) error {
	endpoint := cmp.Or(os.Getenv("BATON_ENDPOINT"), "http://127.0.0.1:7400")
	connection, err := connect(endpoint, os.Getenv("BATON_CA"), os.Getenv("BATON_KEY"))
	if err != nil {
		return err
	}
	defer connection.Close()
	// Retries end with this context.
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()

	if err := reportOrder(ctx, batonv1.NewEventServiceClient(connection), customer); err != nil {
		return err
	}
	return sendLoginCode(ctx, batonv1.NewMessageServiceClient(connection), customer)
}

func reportOrder(ctx context.Context, client batonv1.EventServiceClient, customer string) error {
	traits, err := structpb.NewStruct(map[string]any{"email": customer + "@example.com"})
	if err != nil {
		return err
	}
	// The message ids come from the shop's own data, so they are the same after a crash.
	events := []*batonv1.Event{{
		CustomerId: customer,
		MessageId:  "signup-" + customer,
		Type:       batonv1.EventType_EVENT_TYPE_IDENTIFY,
		Traits:     traits,
	}, {
		CustomerId: customer,
		MessageId:  "order-5001",
		Type:       batonv1.EventType_EVENT_TYPE_TRACK,
		Name:       "Order Completed",
		// Instead of a Struct, you can pass the output of json.Marshal, which keeps 64-bit integers exact.
		PropertiesJson: `{"order_id": "5001", "total": 42.5}`,
	}}
	results, err := ingest(ctx, client, events)
	if err != nil {
		return err
	}
	for index, result := range results {
		id := events[index].GetMessageId()
		switch result := result.GetResult().(type) {
		case *batonv1.EventResult_Accepted:
			fmt.Println(id, "accepted")
			logWarnings(id, result.Accepted.GetWarnings())
		case *batonv1.EventResult_Duplicate:
			fmt.Println(id, "duplicate")
			logWarnings(id, result.Duplicate.GetWarnings())
		case *batonv1.EventResult_Rejected:
			fmt.Println(id, "rejected")
			log.Printf("%s: %s: %s", id, result.Rejected.GetField(), result.Rejected.GetMessage())
		}
	}
	return nil
}

func sendLoginCode(ctx context.Context, client batonv1.MessageServiceClient, customer string) error {
	const key = "login-1"
	response, err := send(ctx, client, &batonv1.SendMessageRequest{
		CustomerId:     customer,
		Template:       "login-code",
		IdempotencyKey: key,
		PropertiesJson: `{"code": "481516"}`,
	})
	if err != nil {
		return err
	}
	logWarnings(key, response.GetWarnings())
	if response.GetMessageId() == "" {
		fmt.Println(key, "has no message:", response.GetState(), response.GetReason())
	} else {
		fmt.Println(key, "is message", response.GetMessageId())
	}
	return nil
}

func logWarnings(id string, warnings []*batonv1.EventWarning) {
	for _, warning := range warnings {
		log.Printf("%s: warning: %s", id, warning.GetMessage())
	}
}
