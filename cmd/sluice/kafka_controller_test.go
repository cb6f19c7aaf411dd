package main

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/internal/load/freeport"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/runtime/config"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestKafkaToolsTakeControllers(t *testing.T) {
	tier.Medium(t)
	own, err := freeport.Addr()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "server.properties")
	writeFile(t, file, fmt.Sprintf("process.roles=broker,controller\nnode.id=7\ncontroller.quorum.voters=7@%s\nlog.dirs=%s\n"+
		"listeners=PLAINTEXT://127.0.0.1:0,CONTROLLER://%[1]s\ncontroller.listener.names=CONTROLLER\nallow.everyone.if.no.acl.found=true\n"+
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n", own, t.TempDir()))
	c, _, err := config.Read(config.Input{Flags: map[string]string{"server-properties": file}})
	if err != nil {
		t.Fatal(err)
	}
	n, err := node.Start(node.Options{Config: c})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Stop(context.Background()) })
	down, _ := silentBroker(t)
	to := fmt.Sprintf(" --bootstrap-controller %s,%s", down.Addr(), own)
	for _, step := range [][2]string{
		{"kafka-metadata-quorum describe --status", `"endpoints": ["CONTROLLER://` + own},
		{"kafka-cluster cluster-id", "Cluster ID: " + n.Cluster.ClusterID()},
		{"kafka-cluster list-endpoints", "controller"},
		{"kafka-cluster api-versions", "DescribeQuorum(55)"},
		{"kafka-configs --alter --broker 7 --add-config log.retention.ms=777777", "Completed"},
		{"kafka-configs --describe --broker 7", "log.retention.ms=777777"},
		{"kafka-acls --add --allow-principal User:alice --operation Read --topic orders", "Adding"},
		{"kafka-acls --list", "User:alice"},
	} {
		var out, stderr bytes.Buffer
		if code := run(strings.Fields(step[0]+to), &out, &stderr); code != 0 || stderr.Len() > 0 || !strings.Contains(out.String(), step[1]) {
			t.Errorf("%s: got exit code %d, %q and %q; want %q", step[0], code, &out, &stderr, step[1])
		}
	}
	expectToolFailure(t, "kafka-configs --describe --entity-type topics"+to, "--bootstrap-server")
	expectToolFailure(t, "kafka-configs --describe --broker 8"+to, "not a controller")
	expectToolFailure(t, "kafka-cluster cluster-id --bootstrap-controller "+n.KafkaAddr(), "endpoint of type BROKER")
}
