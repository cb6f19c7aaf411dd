package cluster

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestVerifyChecksApacheKafka(t *testing.T) {
	tier.Full(t)
	kafka := peers.Start(t, "kafka")
	client := harness.NewClient(t, append(harness.Patient(), kgo.SeedBrokers(kafka.Values["plaintext"]))...)
	admin := kadm.NewClient(client)
	login := []string{"--command-config", harness.SecuredBrokers{T: t, Dir: harness.WorkDir(t), Values: kafka.Values}.ClientProperties("admin")}

	// One broker that is killed keeps its page cache, and so loses nothing.
	v := harness.StartVerify(t, admin, login...)
	kafka.Kill(t, "kafka")
	kafka.Restart(t, "kafka")
	mustPassAfterAnOutage(t, v)

	v = harness.StartVerify(t, admin, login...)
	ends, err := admin.ListEndOffsets(t.Context(), "verify")
	if err != nil {
		t.Fatal(err)
	}
	if deleted, err := admin.DeleteRecords(t.Context(), ends.Offsets()); err != nil || deleted.Error() != nil {
		t.Fatalf("delete records: %v, %v", err, deleted.Error())
	}
	if r, code := v.Interrupt(); code != 1 || !r.Shrunk || r.Lost == 0 {
		t.Errorf("after records were deleted: exit code %d: %+v", code, r)
	}
}
