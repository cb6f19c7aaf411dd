package secure

import (
	"regexp"
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const tokensTool = "DelegationTokenCommand" // kafka-delegation-tokens.sh

var tokenRow = regexp.MustCompile(`(?m)^(\S{22}) (\S{88}) User:flume .*$`)

// As with Spark, the driver gets a token by Kerberos, and the executors have only that.
func TestAJavaClientLogsInWithADelegationTokenUntilItExpires(t *testing.T) {
	tier.Full(t)
	kdc := peers.Start(t, "kdc")
	kdc.KAdmin(t, "addprinc", "-randkey", "kafka/localhost")
	kdc.KAdmin(t, "ktadd", "-k", kdc.Keytab("kafka"), "kafka/localhost")
	n := startTicketNode(t, []string{"KRB5_CONFIG=" + kdc.Values["krb5conf"]}, tokenKeyConfig,
		"sasl.enabled.mechanisms=GSSAPI,SCRAM-SHA-512", "sasl.kerberos.service.name=kafka", "connections.max.reauth.ms=4000",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:flume",
		"listener.name.sasl_plaintext.gssapi.sasl.jaas.config="+keytabEntry(kdc.Keytab("kafka"), "kafka/localhost@SLUICE.TEST"))
	n.jvm = []string{"-Djava.security.krb5.conf=" + kdc.Values["krb5conf"]}
	driver := kerberosClient(keytabEntry(kdc.Keytab("flume"), "flume@SLUICE.TEST"))

	created := n.java(t, true, "Created delegation token", driver, tokensTool, "--create", "--max-life-time-period", "-1", "--renewer-principal", "User:yarn")
	row := tokenRow.FindStringSubmatch(created)
	if row == nil {
		t.Fatalf("no token in\n%s", created)
	}
	id, hmac := row[1], row[2]
	n.audited(t, `"ok":true`, "CreateDelegationToken", id, "User:yarn")
	describe := []string{"--describe", "--owner-principal", "User:flume"}
	described := n.java(t, true, row[0], driver, tokensTool, describe...)
	n.run(t, true, described, "", harness.Binary(),
		append([]string{"kafka-delegation-tokens", "--bootstrap-server", n.addr, "--command-config", n.clientFile(driver)}, describe...)...)

	executor := []string{"sasl.mechanism=SCRAM-SHA-512", "sasl.jaas.config=" + harness.TokenEntry(id, hmac)}
	n.sluice(t, true, "Created", executor, "--create", "--topic", "orders")
	n.java(t, true, "100 records sent", executor, "ProducerPerformance", "--topic", "orders", "--num-records", "100", "--record-size", "10", "--throughput", "10")
	n.audited(t, `"ok":true`, `"User:flume"`, "SCRAM-SHA-512", id)
	n.wantReauthentication(t)

	// The token runs out by itself, an hour before the next sweep.
	n.java(t, true, "Completed renew operation", driver, tokensTool, "--renew", "--hmac", hmac, "--renew-time-period", "1000")
	time.Sleep(time.Second)
	n.java(t, false, "SaslAuthenticationException", executor, "TopicCommand", "--list")
	n.audited(t, `"ok":false`, id, "the token has expired")
	n.java(t, true, "Completed expire operation", driver, tokensTool, "--expire", "--hmac", hmac, "--expiry-time-period", "-1")
}
