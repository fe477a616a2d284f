package main

import (
	"context"
	"fmt"
	"net/url"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding/gzip"
)

// connect returns a connection that all goroutines can share. The endpoint is the URL of a node or a load balancer.
// Without caFile, TLS trusts the system's certificate authorities. An unsecured cluster needs no key.
func connect(endpoint, caFile, key string) (*grpc.ClientConn, error) {
	address, err := url.Parse(endpoint)
	if err != nil || address.Port() == "" || (address.Scheme != "https" && address.Scheme != "http") {
		return nil, fmt.Errorf("the endpoint %q is invalid: expected one URL, such as https://localhost:7400", endpoint)
	}
	transport := credentials.NewTLS(nil)
	if address.Scheme == "http" {
		transport = insecure.NewCredentials()
	} else if caFile != "" {
		if transport, err = credentials.NewClientTLSFromFile(caFile, ""); err != nil {
			return nil, err
		}
	}
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(transport),
		grpc.WithDefaultCallOptions(grpc.UseCompressor(gzip.Name)),
	}
	if key != "" {
		options = append(options, grpc.WithPerRPCCredentials(apiKey(key)))
	}
	return grpc.NewClient(address.Host, options...)
}

// apiKey adds the key to each call. gRPC refuses to send it without TLS.
type apiKey string

func (key apiKey) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	return map[string]string{"authorization": "Bearer " + string(key)}, nil
}

func (apiKey) RequireTransportSecurity() bool { return true }
