package diagnostics

import "testing"

func TestDescribeTakesBrokerConfigsThatKafkaDoesNotHave(t *testing.T) {
	got := Describe("1", nil, map[string]string{"no.such.config": "shown", "ssl.keystore.key": "hidden"}).BrokerConfigs
	if got["no.such.config"] != "shown" || got["ssl.keystore.key"] != mask {
		t.Errorf("described as %v", got)
	}
}
