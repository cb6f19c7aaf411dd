package serverprops

import (
	"strings"
	"testing"
)

func TestABrokerKnowsWhatMayKeepItFromItsControllers(t *testing.T) {
	const (
		broker = "KAFKA_NODE_ID=4\nKAFKA_PROCESS_ROLES=broker\nKAFKA_CONTROLLER_LISTENER_NAMES=C\nKAFKA_LISTENERS=B://k4:9092\nKAFKA_INTER_BROKER_LISTENER_NAME=B\n"
		voter  = "\nKAFKA_CONTROLLER_QUORUM_VOTERS=1@c:9093"
		listed = "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP="
	)
	for variables, want := range map[string]Remedies{
		broker + listed + "B:SSL,C:SSL" + voter:                               {SoleVoter: "SLUICE_BOOTSTRAP=n1"},
		broker + listed + "B:SSL,C:PLAINTEXT" + voter:                         {"SLUICE_BOOTSTRAP=n1", "set C:SSL in KAFKA_LISTENER_SECURITY_PROTOCOL_MAP"},
		broker + listed + "B:SASL_SSL,C:PLAINTEXT" + voter + ",2@d:9093":      {WeakerListener: "C:SASL_SSL in KAFKA_LISTENER_SECURITY_PROTOCOL_MAP, and give listener C"},
		broker + open + "KAFKA_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS=c:9093":    {SoleVoter: "SLUICE_BOOTSTRAP=nID"},
		kraft + open + "KAFKA_CONTROLLER_QUORUM_VOTERS=1@k:9093,2@other:9093": {},
	} {
		r, _, _ := container(t, variables, nil)
		has := func(got, want string) bool { return strings.Contains(got, want) && (got == "") == (want == "") }
		if got := r.Remedies; !has(got.SoleVoter, want.SoleVoter) || !has(got.WeakerListener, want.WeakerListener) {
			t.Errorf("%s\ngives %q, want %q", variables, got, want)
		}
	}
}
