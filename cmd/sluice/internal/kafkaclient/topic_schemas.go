package kafkaclient

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/internal/text/textfile"
)

// Registry returns a client that reads the cluster's built-in schema registry over Kafka's protocol,
// with the command's login. It connects on first use, and is for one goroutine.
func (f *BrokerFlags) Registry(cmd *cobra.Command) (_ *schema.Client, closeIt func()) {
	var cl *kgo.Client
	get := func(ctx context.Context, path string) (_ []byte, err error) {
		var answer schema.Relayed
		if cl == nil {
			cl, err = f.raw(cmd)
		}
		if err == nil {
			answer, err = askRegistry(ctx, cl, path)
		}
		if answer.Forbidden() { // no outage: the record is shown as bytes
			return nil, errors.New(terminal.Escape(answer.Refusal.Message))
		}
		return answer.Result(err)
	}
	return schema.ReadOnly(get), func() {
		if cl != nil {
			cl.Close()
		}
	}
}

// askRegistry gets the zero answer from a broker that is not sluice.
func askRegistry(ctx context.Context, cl *kgo.Client, path string) (answer schema.Relayed, _ error) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(schema.RelayTag, []byte(path))
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		versions, failed := (&kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "1", NodeID: -1}).RequestWith(ctx, cl)
		if failed == nil && !kversion.FromApiVersionsResponse(versions).HasKey(req.Key()) {
			return answer, nil
		}
		return answer, err
	}
	if value, found := kafkatag.Find(&resp.UnknownTags, schema.RelayTag); found {
		err = json.Unmarshal(value, &answer)
	}
	return answer, err
}

// decodings travel from decoding to the JSON printer in the record's context, as their own key.
type decodings struct {
	KeySchema   *schema.Decoding `json:"keySchema,omitempty"`
	ValueSchema *schema.Decoding `json:"valueSchema,omitempty"`
}

// warningsMax is how many records that do not decode are named.
const warningsMax = 10

// decoding has print show keys and values with a schema id as JSON. An outage of the registry
// ends the command, since a pipe would take the bytes for JSON.
func decoding(cmd *cobra.Command, d *schema.Decoder, print PrintFunc) PrintFunc {
	if d == nil {
		return print
	}
	warnings := warningsMax
	warn := func(r *kgo.Record, part *schema.Decoding) {
		cmd.PrintErrln(terminal.Escape(fmt.Sprintf("warning: %s/%d@%d is %s", r.Topic, r.Partition, r.Offset, part)))
	}
	var shown filter.Record
	return func(w *bufio.Writer, r *kgo.Record) error {
		shown.Key, shown.Value, shown.Headers = r.Key, r.Value, shown.Headers[:0]
		for _, h := range r.Headers {
			shown.Headers = append(shown.Headers, filter.Header(h))
		}
		key, value := shown.DecodeFrom(cmd.Context(), d, r.Topic)
		if key == nil && value == nil {
			return print(w, r)
		}
		for _, part := range []*schema.Decoding{value, key} {
			switch {
			case part == nil || part.Decoded():
			case part.Unavailable:
				return &cli.ExitError{Code: cli.ExitUnreachable, Err: errors.New(terminal.Escape(part.Error) + "; --raw prints the stored bytes")}
			case part.Error == schema.ErrNoRegistry.Error():
				if d != nil && terminal.IsTerminal(cmd.OutOrStdout()) {
					warn(r, part)
				}
				d = nil // ask no more
			case warnings > 0:
				warnings--
				warn(r, part)
				if warnings == 0 {
					cmd.PrintErrln("warning: further ones are not named; -o json has the reason for each")
				}
			}
		}
		r.Key, r.Value, r.Context = shown.Key, shown.Value, context.WithValue(cmd.Context(), decodings{}, decodings{key, value})
		return print(w, r)
	}
}

// skips reports whether a line is blank where JSON is expected.
func (f LineFormat) skips(line []byte) bool {
	return (f.EncodeKey != nil || f.EncodeValue != nil) && len(bytes.TrimSpace(textfile.Clean(line))) == 0 && f.bytes(line) != nil
}

func (f LineFormat) encode(r *kgo.Record, line int) (err error) {
	if f.EncodeKey != nil && r.Key != nil {
		if r.Key, err = f.EncodeKey(textfile.Clean(r.Key)); err != nil {
			return fmt.Errorf("line %d, key: %w", line, err)
		}
	}
	if f.EncodeValue != nil && r.Value != nil {
		if r.Value, err = f.EncodeValue(textfile.Clean(r.Value)); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
	}
	return nil
}
