package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const aclsTool = "AclCommand" // kafka-acls.sh

// newSecuredJava is newJava with a node that sluice security init set up. It also returns
// the admin's client properties.
func newSecuredJava(t *testing.T) (j *java, admin string) {
	t.Helper()
	k := &kafkaNode{t: t, dir: workDir(t), addr: freeAddr(t)}
	j = &java{served: served{addr: k.addr, dir: k.dir, nodes: 1, brokers: k}, t: t, jars: javaJars(t)}
	secure := filepath.Join(k.dir, "secure")
	if out, errs, code := call(t, "security", "init", secure); code != 0 {
		t.Fatalf("security init: %s%s", out, errs)
	}
	k.args = []string{"--settings", filepath.Join(secure, "n1", "sluice.yaml"), "--kafka", "SASL_SSL://" + k.addr}
	k.start()
	return j, filepath.Join(secure, "client.properties")
}

// loginAs copies client properties with another user, password and mechanism.
func (j *java) loginAs(from, user, password, mechanism string) string {
	j.t.Helper()
	text, err := os.ReadFile(from)
	if err != nil {
		j.t.Fatal(err)
	}
	text = regexp.MustCompile(`username=".*";`).ReplaceAll(text, []byte(`username="`+user+`" password="`+password+`";`))
	path := filepath.Join(j.dir, user+"-"+password+"-"+mechanism+".properties")
	if err := os.WriteFile(path, append(text, "\nsasl.mechanism="+mechanism+"\n"...), 0o600); err != nil {
		j.t.Fatal(err)
	}
	return path
}

func TestJavaToolsManageUsersAndACLs(t *testing.T) {
	j, adminFile := newSecuredJava(t)
	admin := func(class string, args ...string) string {
		t.Helper()
		return j.tool(class, append([]string{"--command-config", adminFile}, args...)...)
	}
	user := []string{"--entity-type", "users", "--entity-name", "alice"}
	admin(configsTool, append(user, "--alter", "--add-config", "SCRAM-SHA-256=[iterations=8192,password=first]")...)
	admin(configsTool, append(user, "--alter", "--add-config", "SCRAM-SHA-512=[password=second]")...)
	admin(configsTool, append(user, "--alter", "--add-config", "producer_byte_rate=1048576")...)
	j.has("describe the user", admin(configsTool, append(user, "--describe")...),
		"Quota configs for user-principal 'alice' are producer_byte_rate=1048576.0", "SCRAM-SHA-256=iterations=8192", "SCRAM-SHA-512=iterations=4096")
	alice, alice512 := j.loginAs(adminFile, "alice", "first", "SCRAM-SHA-256"), j.loginAs(adminFile, "alice", "second", "SCRAM-SHA-512")
	j.has("a wrong password", j.refused(topicsTool, "--list", "--command-config", j.loginAs(adminFile, "alice", "second", "SCRAM-SHA-256")), "SaslAuthenticationException")

	admin(topicsTool, "--create", "--topic", "shop.orders", "--partitions", "1")
	admin(topicsTool, "--create", "--topic", "payroll", "--partitions", "1")
	j.has("managing ACLs without the right", j.refused(aclsTool, "--list", "--command-config", alice), "ClusterAuthorizationException")
	admin(aclsTool, "--add", "--allow-principal", "User:alice", "--producer", "--topic", "shop.", "--resource-pattern-type", "prefixed")
	if got := sortedLines(j.tool(topicsTool, "--list", "--command-config", alice)); !slices.Equal(got, []string{"shop.orders"}) {
		t.Errorf("alice sees the topics %q", got)
	}
	j.toolWith("one\n", writerTool, "--topic", "shop.orders", "--sync", "--producer.config", alice)
	read := func() string {
		out, errs, _ := j.try("tools", "", "org.apache.kafka.tools."+readerTool, "--bootstrap-server", j.addr, "--consumer.config", alice512,
			"--topic", "shop.orders", "--group", "billing", "--from-beginning", "--max-messages", "1", "--timeout-ms", "60000")
		return out + errs
	}
	j.has("reading without an ACL", read(), "GroupAuthorizationException", "a total of 0 messages")
	admin(aclsTool, "--add", "--allow-principal", "User:alice", "--consumer", "--topic", "shop.orders", "--group", "billing")
	j.has("reading", read(), "one", "a total of 1 messages")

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
		got, errs, _ := call(t, append([]string{"kafka-acls", "--bootstrap-server", j.addr, "--command-config", adminFile}, args...)...)
		if !slices.Equal(trimmedLines(got), trimmedLines(want)) || !strings.Contains(got, "principal=") {
			t.Errorf("kafka-acls %s printed\n%s%s\nKafka's tool:\n%s", args, got, errs, want)
		}
	}

	admin(aclsTool, "--remove", "--force", "--topic", "shop.orders", "--resource-pattern-type", "match")
	if got := strings.TrimSpace(j.tool(topicsTool, "--list", "--command-config", alice)); got != "" {
		t.Errorf("without ACLs alice sees %q", got)
	}
	admin(configsTool, append(user, "--alter", "--delete-config", "SCRAM-SHA-256")...)
	j.has("a deleted credential", j.refused(topicsTool, "--list", "--command-config", alice), "SaslAuthenticationException")
}

func trimmedLines(out string) []string {
	var lines []string
	for line := range strings.Lines(out) {
		lines = append(lines, strings.TrimSpace(line))
	}
	slices.Sort(lines)
	return lines
}
