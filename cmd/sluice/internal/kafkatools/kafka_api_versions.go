package kafkatools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/text/terminal"
)

func newKafkaBrokerAPIVersions() *cobra.Command {
	cmd, broker := kafkaCommand("kafka-broker-api-versions", "Print the requests that each broker serves, like kafka-broker-api-versions.sh",
		`  sluice kafka-broker-api-versions --bootstrap-server localhost:9092
  sluice kafka-broker-api-versions --bootstrap-server n1:9093 --command-config client.properties`)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		return broker.Asked(cmd, func(ctx context.Context, c *kadm.Client) error {
			return printAPIVersions(ctx, c, cmd.OutOrStdout())
		})
	}
	return cmd
}

func printAPIVersions(ctx context.Context, c *kadm.Client, w io.Writer) error {
	brokers, err := c.ListBrokers(ctx)
	if err != nil {
		return err
	}
	versions, err := c.ApiVersions(ctx)
	if err != nil {
		return err
	}
	// Health checks call this, and one broker that is down must not fail them on the others.
	answered := false
	for _, b := range brokers {
		v, asked := versions[b.NodeID]
		if !asked {
			continue
		}
		answered = answered || v.Err == nil
		if _, err := io.WriteString(w, formatAPIVersions(b, v.Raw(), v.Err)); err != nil {
			return err
		}
	}
	if !answered {
		return errors.New("no broker answers at its advertised address; check advertised.listeners")
	}
	return nil
}

func printControllerVersions(ctx context.Context, c *kafkaclient.Controllers, w io.Writer) error {
	for _, n := range c.Cluster.Brokers {
		response, failure := c.RequestOf(ctx, n.NodeID, &kmsg.ApiVersionsRequest{ClientSoftwareName: "sluice", ClientSoftwareVersion: "tool", NodeID: -1})
		versions, _ := response.(*kmsg.ApiVersionsResponse)
		if _, err := io.WriteString(w, formatAPIVersions(kadm.BrokerDetail{NodeID: n.NodeID, Host: n.Host, Port: n.Port, Rack: n.Rack}, versions, failure)); err != nil {
			return err
		}
	}
	return nil
}

func formatAPIVersions(b kadm.BrokerDetail, v *kmsg.ApiVersionsResponse, failure error) string {
	rack := "null"
	if b.Rack != nil {
		rack = *b.Rack
	}
	head := terminal.Escape(fmt.Sprintf("%s (id: %d rack: %s isFenced: false)", net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))), b.NodeID, rack))
	if failure != nil {
		return fmt.Sprintf("%s -> ERROR: %s\n", head, terminal.Escape(failure.Error()))
	}
	var lines []string
	byKey := func(a, b kmsg.ApiVersionsResponseApiKey) int { return cmp.Compare(a.ApiKey, b.ApiKey) }
	for _, api := range slices.SortedFunc(slices.Values(v.ApiKeys), byKey) {
		key, oldest, newest := api.ApiKey, api.MinVersion, api.MaxVersion
		span := fmt.Sprintf("%d to %d", oldest, newest)
		if oldest == newest {
			span = fmt.Sprint(newest)
		}
		usable := newest
		if request := kmsg.RequestForKey(key); request != nil {
			usable = min(usable, request.MaxVersion())
		}
		lines = append(lines, fmt.Sprintf("\t%s(%d): %s [usable: %d]", kmsg.NameForKey(key), key, span, usable))
	}
	return fmt.Sprintf("%s -> (\n%s\n)\n", head, strings.Join(lines, ",\n"))
}
