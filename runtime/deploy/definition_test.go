package deploy_test

import (
	"encoding/json"
	"testing"

	"github.com/sluicehq/sluice/internal/text/textfile/textfiletest"
	"github.com/sluicehq/sluice/runtime/deploy"
)

func TestAFileThatIsNotUTF8KeepsItsMeaningInJSON(t *testing.T) {
	const want = "a = café\n"
	for _, text := range []string{want, "a = caf\xe9\n", string(textfiletest.Saved(want)["UTF-16LE"])} {
		sent, err := json.Marshal(deploy.Definition{Files: []deploy.File{{Name: "a.conf", Text: text}}})
		if err != nil {
			t.Fatal(err)
		}
		var got deploy.Definition
		if err := json.Unmarshal(sent, &got); err != nil || string(got.Source("a.conf")) != want {
			t.Errorf("%q: got %q, %v", text, got.Source("a.conf"), err)
		}
	}
}
