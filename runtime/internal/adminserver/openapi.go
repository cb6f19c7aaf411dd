package adminserver

import (
	_ "embed"
	"net/http"
)

// openAPI is generated from the route descriptions; see reference_openapi_test.go.
//
//go:embed openapi.json
var openAPI []byte

func serveOpenAPI(w http.ResponseWriter, _ *http.Request) {
	limitWrite(w)
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(openAPI) // an error means that the client has gone
}
