package diagnostics

import "testing"

func TestDescribeTakesBrokerConfigsThatKafkaDoesNotHave(t *testing.T) {
	got := Describe("1", nil, map[string]string{"no.such.config": "shown", "ssl.keystore.key": "hidden"}).BrokerConfigs
	if got["no.such.config"] != "shown" || got["ssl.keystore.key"] != mask {
		t.Errorf("described as %v", got)
	}
}

func TestEveryValueOfAQueryIsMasked(t *testing.T) {
	for text, want := range map[string]string{
		"endpoint = https://host/in?k=hunter2&x=a=b\nnext = 1": "endpoint = https://host/in?k=***&x=***\nnext = 1",
		`endpoint=http\://host/?k\=hunter2`:                    `endpoint=http\://host/?k\=***`,
		`{endpoint: 'http://host/?k=hunter2', regex: a?b=c}`:   `{endpoint: 'http://host/?k=***', regex: a?b=c}`,
	} {
		if got := maskQueries(text); got != want {
			t.Errorf("masked %q as %q, want %q", text, got, want)
		}
	}
}
