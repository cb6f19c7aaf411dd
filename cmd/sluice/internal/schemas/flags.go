// Package schemas has the commands of sluice schema, and the flags that find a schema registry.
package schemas

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/formats"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

const (
	defaultRegistry = "http://127.0.0.1:8081"
	urlVariable     = "SLUICE_SCHEMA_REGISTRY"
	caVariable      = "SLUICE_SCHEMA_REGISTRY_CA"
)

// Registry is the flags that find a registry.
type Registry struct{ url, ca, fallback string }

// WithRegistry gives cmd the flags. Without them and their variables the URL is fallback; "" stands for the cluster's own.
func WithRegistry(cmd *cobra.Command, fallback string) *Registry {
	r := &Registry{fallback: fallback}
	cmd.Flags().StringVar(&r.url, "schema-registry", "", "comma-separated URLs of the schema registry, with any user and password ("+urlVariable+"; default: "+cmp.Or(fallback, "the cluster's built-in one")+")")
	cmd.Flags().StringVar(&r.ca, "schema-registry-ca", "", "PEM file with the CA certificates that verify the registry ("+caVariable+")")
	return r
}

func (r *Registry) client(builtIn *schema.Client) (*schema.Client, error) {
	address := cmp.Or(r.url, os.Getenv(urlVariable), r.fallback)
	if address == "" {
		return builtIn, nil
	}
	client, err := schema.NewClient(address, cmp.Or(r.ca, os.Getenv(caVariable)))
	if err != nil {
		return nil, &cli.UsageError{Err: fmt.Errorf("--schema-registry: %w", err)}
	}
	return client, nil
}

// Decoder uses builtIn if no registry is named.
func (r *Registry) Decoder(builtIn *schema.Client) (*schema.Decoder, error) {
	client, err := r.client(builtIn)
	if err != nil {
		return nil, err
	}
	return schema.NewDecoder(client, formats.Parse), nil
}

// explain gives a registry's error its exit code, and keeps its text from controlling the terminal.
func explain(err error) error {
	if exit, ok := errors.AsType[*cli.ExitError](err); ok { // of the connection to the broker
		return exit
	}
	if errors.Is(err, schema.ErrUnavailable) {
		return &cli.ExitError{Code: cli.ExitUnreachable, Err: errors.New(terminal.Escape(err.Error()) + "; name it with --schema-registry, or start one with serve --registry")}
	}
	if _, refused := errors.AsType[*schema.Error](err); refused {
		return errors.New(terminal.Escape(err.Error()))
	}
	return err
}

// Encoder turns JSON into a key or value.
type Encoder = func([]byte) ([]byte, error)

// WithEncoding gives a producer the flags that choose schemas. An Encoder is nil without its flag.
func WithEncoding(cmd *cobra.Command) func(topic string, builtIn *schema.Client) (key, value Encoder, err error) {
	registry := WithRegistry(cmd, "")
	keySubject := cmd.Flags().String("key-schema", "", "encode each key, given as JSON, with SUBJECT or SUBJECT@VERSION")
	valueSubject := cmd.Flags().String("schema", "", "encode each value, given as JSON, with SUBJECT or SUBJECT@VERSION (default with --schema-registry: TOPIC-value)")
	message := cmd.Flags().String("message", "", "the Protobuf message of the values (default: the schema's first)")
	encoder := func(builtIn *schema.Client, name, message string) (Encoder, error) {
		if name == "" {
			return nil, nil
		}
		client, err := registry.client(builtIn)
		if err != nil {
			return nil, err
		}
		subject, version := splitVersion(name)
		encode, err := schema.NewDecoder(client, formats.Parse).Encoder(cmd.Context(), client, subject, version, message)
		return encode, explain(err)
	}
	return func(topic string, builtIn *schema.Client) (key, value Encoder, err error) {
		if *valueSubject == "" && (*message != "" || registry.url != "" && *keySubject == "") {
			*valueSubject = topic + "-value"
		}
		if key, err = encoder(builtIn, *keySubject, ""); err == nil {
			value, err = encoder(builtIn, *valueSubject, *message)
		}
		return key, value, err
	}
}

// splitVersion reads SUBJECT or SUBJECT@VERSION.
func splitVersion(name string) (subject string, version int) {
	if at := strings.LastIndexByte(name, '@'); at > 0 {
		if version, err := strconv.Atoi(name[at+1:]); err == nil && version > 0 {
			return name[:at], version
		}
	}
	return name, schema.Latest
}
