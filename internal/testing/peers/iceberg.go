package peers

import (
	"path/filepath"
	"testing"
)

// Iceberg is the peer iceberg, a REST catalog whose one server is called catalog.
type Iceberg struct {
	*Peer
	URL       string
	Warehouse string // a table is at WAREHOUSE/NAMESPACE/TABLE
}

// StartIceberg starts an empty catalog. If store is not nil it must be MinIO: the tables are then
// there, and the catalog vends its keys. A credential, ID:SECRET, makes it require OAuth2.
func StartIceberg(t testing.TB, store *S3, credential string) *Iceberg {
	t.Helper()
	endpoint := ""
	if store != nil {
		endpoint = store.Endpoint
	}
	p := Start(t, "iceberg", "ICEBERG_S3_ENDPOINT="+endpoint, "ICEBERG_CREDENTIAL="+credential)
	return &Iceberg{p, p.Values["url"], p.Values["warehouse"]}
}

// IcebergReader is the command that runs iceberg-readers/read.py with these arguments.
func IcebergReader(t testing.TB, args ...string) []string {
	t.Helper()
	packages, script := Home(t, "iceberg-readers"), filepath.Join(filepath.Dir(findScript(t)), "iceberg-readers", "read.py")
	return append([]string{"env", "PYTHONPATH=" + packages, "python3", script}, args...)
}
