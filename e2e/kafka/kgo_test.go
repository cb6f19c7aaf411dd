package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// withoutAuthentication are the tests of franz-go that skip themselves unless
// they are told of a broker with users.
var withoutAuthentication = []string{harness.UnsignedTokens, "TestSCRAMAuth", "TestSCRAMAuthBadCredentials"}

// shareFetch is the API without which a broker has no share groups.
const shareFetch = 78

// serves says whether a node says that it serves an API.
func serves(s harness.Served, t *testing.T, key int16) bool {
	t.Helper()
	client := harness.NewClient(t, kgo.SeedBrokers(strings.Split(s.Addr, ",")...))
	defer client.Close()
	resp, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client)
	if err != nil {
		t.Fatalf("which APIs are served: %v", err)
	}
	return slices.ContainsFunc(resp.ApiKeys, func(a kmsg.ApiVersionsResponseApiKey) bool { return a.ApiKey == key })
}

// All tests that franz-go has of its client, with sluice in the place of Kafka.
// They are nobody's we know, and none is left out.
func TestFranzGosOwnTestsPass(t *testing.T) {
	tier.Full(t)
	k := harness.ServeClients(t)
	from := time.Now()
	v := harness.RunSuite(t, k.Addr, "", harness.Times(10_000, 30_000, 500_000), time.Duration(harness.Times(10, 10, 60))*time.Minute, fmt.Sprint("KGO_TEST_RF=", k.Nodes))
	t.Logf("%d passed, %d failed, %d skipped in %v", len(v.Passed), len(v.Failed), len(v.Skipped), time.Since(from).Round(time.Second))
	shares := serves(k, t, shareFetch)
	for _, name := range v.Skipped {
		switch {
		case slices.Contains(withoutAuthentication, name):
			t.Logf("skipped: %s: this node has no users", name)
		case name == harness.OldProduce:
			t.Logf("skipped: %s: version 2 of Produce is named, as by Kafka", name)
		case strings.Contains(name, "Share") && !shares:
			t.Logf("skipped: %s: share groups are not served yet", name)
		default:
			t.Errorf("skipped itself: %s", name)
		}
	}
	if len(v.Failed) > 0 || v.Err != nil {
		t.Errorf("failed: %s (%v)\n%s", strings.Join(v.Failed, " "), v.Err, v.LastOf(80))
	}
	if len(v.Passed) < 100 {
		t.Errorf("only %d tests ran", len(v.Passed))
	}
	k.Stop()
}
