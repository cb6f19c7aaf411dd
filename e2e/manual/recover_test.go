package manual

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
)

// testdata/secured_site.sh replaces the single nodes of testdata/recover.sh. The records and the
// inventory are checked after each block.
func TestTheRecoveryPageRunsOnThreeSecuredNodesWithMinIO(t *testing.T) {
	t.Parallel()
	minio := peers.Home(t, "minio")
	for _, tool := range []string{"curl", "jq"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("skipped: needs %s", tool)
		}
	}
	site, err := filepath.Abs("testdata/secured_site.sh")
	harness.Must(t, err)

	page := pagesOf(t, repository, func(path string) bool { return path == "docs/operate/recover.md" })[0]
	first := slices.IndexFunc(page.blocks, func(b docBlock) bool { return b.language == "sh" })
	page.blocks[first].comment = fmt.Sprintf("setup: export SLUICE_PEERS=%q; source %q; start_site", filepath.Dir(minio), site)
	for i, b := range page.blocks {
		if b.language == "sh" {
			page.blocks[i].lines = append(b.lines, "check") // on the line of the closing fence
		}
	}
	reportAll(t, runPage(t, page))
}
