package serverprops

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies/configs"
)

func TestAVariableStopsTheStartOnlyWhereItProtects(t *testing.T) {
	const never, always = "", "PLAINTEXT SSL SASL_PLAINTEXT"
	for variable, refusedWith := range (words{
		"KAFKA_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM=none":     never,
		"KAFKA_SSL_PROTOCOL=SSL":                               never,
		"KAFKA_SSL_CA_LOCATION=/ca":                            never,
		"KAFKA_SSL_ENABLED_MECHANISMS=PLAIN":                   never, // another variable says the same
		"KAFKA_SASL_LOGIN_CALLBACK_HANDLER_CLASS=a.B":          never,
		"KAFKA_METRIC_REPORTERS=a.B":                           never,
		"KAFKA_CONFLUENT_LICENSE=hunter2":                      never,
		"KAFKA_ADVERTISED_LISTENER=A://k:1":                    never,
		"KAFKA_LOG_RETENTION_HOURS=":                           never,
		"KAFKA_NUM_PARTITIONS=x":                               never,
		"KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME=":                never,
		"KAFKA_ALLOW_EVERYONE_IF_NO_ACL_FOUND=yes":             never,
		"KAFKA_CONFIG_PROVIDERS=vault":                         never,
		"BROKER_ID_COMMAND=hostname":                           never,
		"KAFKA_LISTENER_NAME_B_PLAIN_SASL_JAAS_CONFIG=hunter2": never,

		"KAFKA_LISTENER_NAME_A_OAUTHBEARER_SASL_SERVER_CALLBACK_HANDLER_CLASS=a.B": never,
		"KAFKA_LISTENER_NAME_A_PLAIN_SASL_SERVER_CALLBACK_HANDLER_CLASS=a.B":       "SASL_PLAINTEXT",

		"KAFKA_SSL_ENABLED_MECHANISMS=SCRAM-SHA-512":     "SASL_PLAINTEXT",
		"KAFKA_ADVERTISED_LISTENER=SASL_SSL://k:1":       "PLAINTEXT",
		"KAFKA_LISTENERS_SECURITY_PROTOCOL_MAP=A:SSL":    "PLAINTEXT",
		"KAFKA_SSL_CLIENT_AUTH=true":                     "SSL",
		"KAFKA_SSL_ENGINE_FACTORY_CLASS=a.B":             "SSL",
		"KAFKA_LISTENER_NAME_A_SSL_CLIENT_AUT=required":  "SSL",
		"KAFKA_LISTENER_NAME_B_SSL_CLIENT_AUTH=required": "SSL",
		"KAFKA_SECURITY_PROVIDERS=a.B":                   "SSL SASL_PLAINTEXT",
		"KAFKA_CLIENT_PASSWORDS_FILE=/missing":           "SSL SASL_PLAINTEXT",
		"KAFKA_AUTHORIZER_CLASS_NAME=a.B":                always,
		"KAFKA_AUTORIZER_CLASS_NAME=a.B":                 always,
		"KAFKA_CREATE_TOPIC_POLICY_CLASS_NAME=a.B":       always,
		"KAFKA_LOG_RETENTION_MS=forever":                 always,
		"KAFKA_LOG_CLEANUP_POLICY=compacted":             always,
	}) {
		for protocol := range strings.FieldsSeq(always) {
			r, _, said := container(t, "KAFKA_LISTENERS=A://:1\nKAFKA_SASL_ENABLED_MECHANISMS=PLAIN\nKAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:"+protocol+"\n"+variable, nil)
			name, _, _ := strings.Cut(variable, "=")
			want := slices.Contains(strings.Fields(refusedWith), protocol)
			if (r.Err() != nil) != want || !strings.Contains(said, name) || strings.Contains(said, "hunter2") {
				t.Errorf("%s with %s: the node says\n%s\nwant the variable's name, no secret, and a refusal: %t", variable, protocol, said, want)
			}
		}
	}
}

func TestNoValueOfAnUnusedProtocolStopsTheStart(t *testing.T) {
	for _, value := range []string{"", "x", "-7"} {
		variables := "KAFKA_NODE_ID=1\n"
		for _, c := range configs.Broker {
			if strings.HasPrefix(c.Name, "ssl.") || guardsLogins.MatchString(c.Name) {
				variables += "KAFKA_" + strings.ToUpper(strings.ReplaceAll(c.Name, ".", "_")) + "=" + value + "\n"
			}
		}
		if r, _, _ := container(t, variables, nil); r.Err() != nil || !r.Consent.Clients {
			t.Errorf("with the value %q: %v, consent %v; want a start", value, r.Err(), r.Consent)
		}
	}
}
