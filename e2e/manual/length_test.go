package manual

import (
	"io/fs"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
)

// manualWordLimit keeps the manual short enough to read whole. The reference is for looking
// things up, and does not count.
const manualWordLimit = 65_000

func TestDocsOutsideTheReferenceAreShort(t *testing.T) {
	counted := func(path string) bool {
		return strings.HasPrefix(path, "docs/") && !strings.HasPrefix(path, "docs/reference/")
	}
	words := 0
	for _, p := range pagesOf(t, repository, counted) {
		text, err := fs.ReadFile(repository, p.path)
		harness.Must(t, err)
		words += len(strings.Fields(string(text)))
	}
	t.Logf("%d words", words)
	if words >= manualWordLimit {
		t.Errorf("the manual has %d words outside the reference, want under %d: remove what is said twice or serves no task", words, manualWordLimit)
	}
}
