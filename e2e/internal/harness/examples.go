package harness

import (
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const Examples = "../../topologies/examples"

// Here moves an example into dir: its paths, and its ports to free ones.
func Here(t *testing.T, dir, text string) (moved, port string) {
	t.Helper()
	var pairs []string
	for _, root := range []string{"/var/", "/mnt/", "/flume/"} {
		pairs = append(pairs, root, dir+root)
	}
	for _, old := range []string{"5140", "5141", "44444", "5514", "5515", "5516", "9092", "9090", "9200", "4141", "4353", "4354", "2181", "5432", "4318", "4319"} {
		if !strings.Contains(text, old) {
			continue
		}
		_, free, _ := net.SplitHostPort(FreeAddr(t))
		pairs = append(pairs, old, free)
		if port == "" {
			port = free
		}
	}
	moved = strings.NewReplacer(pairs...).Replace(text) // in one go: dir may hold the digits of a port
	for _, d := range []string{"var/log/app", "var/log/sluice", "var/lib/sluice", "var/spool/sluice/app", "var/spool/sluice/berlin", "var/spool/sluice/other",
		"var/spool/sluice/spill", "var/spool/sluice/inbox", "var/spool/inbox/text", "var/spool/inbox/avro", "var/spool/inbox/blobs",
		"mnt/disk1/sluice", "mnt/disk2/sluice", "flume/events", "var/log/nginx", "var/log/pods/shop_web-0_1/app", "var/log/shop", "out", "state"} {
		if err := os.MkdirAll(filepath.Join(dir, d), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	order := `{"id": 1, "placed": "2026-01-31T12:00:00Z", "total": 9.99, "items": [{"sku": "A1", "count": 2}]}` + "\n"
	WriteFile(t, filepath.Join(dir, "var/log/app/orders.json"), order)
	for f, line := range map[string]string{
		"var/log/nginx/access.log":            `192.0.2.7 - - [31/Jan/2026:12:00:00 +0000] "GET / HTTP/1.1" 200 5 "-" "curl"`,
		"var/log/pods/shop_web-0_1/app/0.log": "2026-01-31T12:00:00Z stdout F 2026-01-31T12:00:00.000Z  INFO 1 --- [main] com.example.Shop : started",
		"var/log/shop/shop.json":              `{"@timestamp": "2026-01-31T12:00:00Z", "log.level": "info", "message": "started"}`,
	} {
		WriteFile(t, filepath.Join(dir, f), strings.Repeat(line+"\n", 2)) // a last line may wait for more
	}
	lines := []byte(nil)
	for id := range 100 {
		lines = AppendLine(lines, id, 100)
	}
	for _, f := range []string{"app.log", "var/log/app.log", "var/log/app/app.log", "var/log/app/access.log", "var/log/syslog", "var/spool/inbox/text/a.txt"} {
		if err := os.WriteFile(filepath.Join(dir, f), lines, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return moved, port
}
