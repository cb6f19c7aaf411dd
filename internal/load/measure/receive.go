package measure

import (
	"bytes"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

// receiver is an HTTP server that appends the body of each request to a file, as whole lines.
type receiver struct {
	server  http.Server
	serving task.Group

	mu   sync.Mutex
	file *os.File
	body bytes.Buffer
}

func startReceiver(address, path string) (*receiver, error) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	r := &receiver{}
	if r.file, err = os.Create(path); err != nil {
		return nil, errors.Join(err, listener.Close())
	}
	r.server.Handler = r
	r.server.ReadHeaderTimeout = time.Minute
	r.serving.Start(func() { _ = r.server.Serve(listener) }) // until stop
	return r, nil
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	if err := r.store(request); err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
	}
}

func (r *receiver) store(request *http.Request) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.body.Reset()
	if _, err := r.body.ReadFrom(request.Body); err != nil {
		return err
	}
	if !bytes.HasSuffix(r.body.Bytes(), []byte("\n")) {
		r.body.WriteByte('\n')
	}
	_, err := r.file.Write(r.body.Bytes())
	return err
}

// stop comes after the output has been checked, so its errors change nothing.
func (r *receiver) stop() {
	_ = r.server.Close()
	r.serving.Wait()
	_ = r.file.Close()
}
