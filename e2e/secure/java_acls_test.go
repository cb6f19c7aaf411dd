package secure

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

const aclsTool = "AclCommand" // kafka-acls.sh

// newSecuredJava is newJava with a node that sluice security init set up. It also returns
// the admin's client properties.
func newSecuredJava(t *testing.T) (j *harness.Java, admin string) {
	t.Helper()
	k := &harness.KafkaNode{T: t, Dir: harness.WorkDir(t), Addr: harness.FreeAddr(t)}
	j = &harness.Java{Served: harness.Served{Addr: k.Addr, Dir: k.Dir, Nodes: 1, Brokers: k}, T: t, Jars: harness.JavaJars(t)}
	secure := filepath.Join(k.Dir, "secure")
	harness.ExpectExit(t, 0, "", "security", "init", secure)
	k.Args = []string{"--settings", filepath.Join(secure, "n1", "sluice.yaml"), "--kafka", "SASL_SSL://" + k.Addr}
	k.Start()
	return j, filepath.Join(secure, "client.properties")
}

// loginAs copies client properties with another user, password and mechanism.
func loginAs(j *harness.Java, from, user, password, mechanism string) string {
	j.T.Helper()
	text, err := os.ReadFile(from)
	if err != nil {
		j.T.Fatal(err)
	}
	text = regexp.MustCompile(`username=".*";`).ReplaceAll(text, []byte(`username="`+user+`" password="`+password+`";`))
	path := filepath.Join(j.Dir, user+"-"+password+"-"+mechanism+".properties")
	if err := os.WriteFile(path, append(text, "\nsasl.mechanism="+mechanism+"\n"...), 0o600); err != nil {
		j.T.Fatal(err)
	}
	return path
}

func TestJavaToolsManageUsersAndACLs(t *testing.T) {
	j, adminFile := newSecuredJava(t)
	admin := func(class string, args ...string) string {
		t.Helper()
		return j.Tool(class, append([]string{"--command-config", adminFile}, args...)...)
	}
	user := []string{"--entity-type", "users", "--entity-name", "alice"}
	admin(harness.ConfigsTool, append(user, "--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=first]")...)
	admin(harness.ConfigsTool, append(user, "--alter", "--add-config", "SCRAM-SHA-512=[password=second]")...)
	admin(harness.ConfigsTool, append(user, "--alter", "--add-config", "producer_byte_rate=1048576")...)
	j.Has("describe the user", admin(harness.ConfigsTool, append(user, "--describe")...),
		"Quota configs for user-principal 'alice' are producer_byte_rate=1048576.0", "SCRAM-SHA-256=iterations=8192", "SCRAM-SHA-512=iterations=4096")
	alice, alice512 := loginAs(j, adminFile, "alice", "first", "SCRAM-SHA-256"), loginAs(j, adminFile, "alice", "second", "SCRAM-SHA-512")
	j.Has("a wrong password", j.Refused(harness.TopicsTool, "--list", "--command-config", loginAs(j, adminFile, "alice", "second", "SCRAM-SHA-256")), "SaslAuthenticationException")

	admin(harness.TopicsTool, "--create", "--topic", "shop.orders", "--partitions", "1")
	admin(harness.TopicsTool, "--create", "--topic", "payroll", "--partitions", "1")
	j.Has("managing ACLs without the right", j.Refused(aclsTool, "--list", "--command-config", alice), "ClusterAuthorizationException")
	admin(aclsTool, "--add", "--allow-principal", "User:alice", "--producer", "--topic", "shop.", "--resource-pattern-type", "prefixed")
	if got := harness.SortedLines(j.Tool(harness.TopicsTool, "--list", "--command-config", alice)); !slices.Equal(got, []string{"shop.orders"}) {
		t.Errorf("alice sees the topics %q", got)
	}
	j.ToolWith("one\n", harness.WriterTool, "--topic", "shop.orders", "--sync", "--producer.config", alice)
	read := func() string {
		out, errs, _ := j.Try("tools", "", "org.apache.kafka.tools."+harness.ReaderTool, "--bootstrap-server", j.Addr, "--consumer.config", alice512,
			"--topic", "shop.orders", "--group", "billing", "--from-beginning", "--max-messages", "1", "--timeout-ms", "60000")
		return out + errs
	}
	j.Has("reading without an ACL", read(), "GroupAuthorizationException", "a total of 0 messages")
	admin(aclsTool, "--add", "--allow-principal", "User:alice", "--consumer", "--topic", "shop.orders", "--group", "billing")
	j.Has("reading", read(), "one", "a total of 1 messages")

	// sluice's spelling prints what Kafka's does, in any order.
	for _, args := range [][]string{
		{"--add", "--deny-principal", "User:bob", "--deny-host", "10.0.0.1", "--operation", "Read", "--operation", "DescribeConfigs", "--topic", "payroll"},
		{"--list"},
		{"--list", "--principal", "User:alice", "--topic", "shop.orders", "--resource-pattern-type", "match"},
	} {
		want := admin(aclsTool, args...)
		if args[0] == "--add" { // Kafka's tool says something else of ACLs that exist
			admin(aclsTool, "--remove", "--force", "--topic", "payroll")
		}
		got, errs, _ := harness.Call(t, append([]string{"kafka-acls", "--bootstrap-server", j.Addr, "--command-config", adminFile}, args...)...)
		if !slices.Equal(trimmedLines(got), trimmedLines(want)) || !strings.Contains(got, "principal=") {
			t.Errorf("kafka-acls %s printed\n%s%s\nKafka's tool:\n%s", args, got, errs, want)
		}
	}

	admin(aclsTool, "--remove", "--force", "--topic", "shop.orders", "--resource-pattern-type", "match")
	if got := strings.TrimSpace(j.Tool(harness.TopicsTool, "--list", "--command-config", alice)); got != "" {
		t.Errorf("without ACLs alice sees %q", got)
	}
	admin(harness.ConfigsTool, append(user, "--alter", "--delete-config", "SCRAM-SHA-256")...)
	j.Has("a deleted credential", j.Refused(harness.TopicsTool, "--list", "--command-config", alice), "SaslAuthenticationException")
}

func trimmedLines(out string) []string {
	var lines []string
	for line := range strings.Lines(out) {
		lines = append(lines, strings.TrimSpace(line))
	}
	slices.Sort(lines)
	return lines
}
