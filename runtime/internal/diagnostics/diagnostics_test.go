package diagnostics

import "testing"

func TestDescribeTakesBrokerConfigsThatKafkaDoesNotHave(t *testing.T) {
	got := Describe("1", nil, map[string]string{"no.such.config": "shown", "ssl.keystore.key": "hidden"}).BrokerConfigs
	if got["no.such.config"] != "shown" || got["ssl.keystore.key"] != mask {
		t.Errorf("described as %v", got)
	}
}

func TestThePathAndTheQueryOfAURLAreMasked(t *testing.T) {
	for text, want := range map[string]string{
		"https://host/hunter2?k=hunter2&x=a=b\nnext = 1":     "https://host/***\nnext = 1",
		`http\://host/?k\=hunter2`:                           `http\://host/***`,
		`{endpoint: 'http://host/?k=hunter2', regex: a?b=c}`: `{endpoint: 'http://host/***', regex: a?b=c}`,
	} {
		if got := maskValues(map[string]string{"hook": text})["hook"]; got != want {
			t.Errorf("masked %q as %q, want %q", text, got, want)
		}
	}
}
