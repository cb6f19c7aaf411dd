package daemon_test

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/inprocess"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/runtime/internal/security"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func TestLocalClientsRefuseAnAnonymousReaderOfAnotherNode(t *testing.T) {
	f := &localclient.Factory{Seed: "127.0.0.1:1", AnonymousLocal: true, AnonymousRemote: true}
	for via, want := range map[string]error{"": nil, "n1": localclient.ErrAnonymous} {
		client, err := f.ForCaller(httpauth.Caller{Principal: security.Anonymous, Role: httpauth.Reader, Host: "127.0.0.1", Via: via})
		if err == nil {
			client.Close()
		}
		if !errors.Is(err, want) {
			t.Errorf("via %q: got %v, want %v", via, err, want)
		}
	}
}

func TestLocalClientsExplainANodeThatClosesTheConnection(t *testing.T) {
	f := &localclient.Factory{Seed: "127.0.0.1:1", Dial: func(string, inprocess.Identity) (net.Conn, error) {
		client, end := inprocess.Pipe()
		go func() {
			_, _ = end.Read(make([]byte, 4096))
			_ = end.Close()
		}()
		return client, nil
	}}
	client, err := f.ForNode()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
	err = localclient.Explain(fmt.Errorf("find the topic: %w", err))
	if !errors.Is(err, localclient.ErrRefused) || err.Error() != "find the topic: "+localclient.ErrRefused.Error() {
		t.Errorf("got %v", err)
	}
}

func TestLocalClientsFindNoNameThatKafkaCannotEncode(t *testing.T) {
	o := options(t)
	o.Config.HTTP, o.Config.Kafka.Listen = "127.0.0.1:0", "127.0.0.1:0"
	o.Config.HTTPAccess.Admins = []string{"User:ANONYMOUS"}
	c, long := topicsCaller{t, start(t, o), ""}, strings.Repeat("a", 40_000)
	for path, body := range map[string]string{
		"records?topic=" + long: "", "group?name=" + long: "", "group/reset/preview?to=earliest&name=" + long: "",
		"record/produce": `{"topic":"` + long + `"}`, "group/reset": `{"name":"g","partitions":[{"topic":""}]}`,
	} {
		if status, answer := c.call(path, body); status != 404 || len(answer) > 400 {
			t.Errorf("%.40s: got %d with %d bytes, want a short 404: %.100s", path, status, len(answer), answer)
		}
	}
}
