// Package zktest is a ZooKeeper server for tests. It knows the requests that read and watch,
// and those that create and set znodes.
package zktest

import (
	"encoding/binary"
	"math"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/sluicehq/sluice/internal/encoding/bounded"
)

// ZooKeeper's numbers.
const (
	opCreate, opExists, opGetData, opSetData, opSync, opGetChildren2, opClose = 1, 3, 4, 5, 9, 12, -11

	errNoNode   = -101
	errExists   = -110
	errVersion  = -103
	versionAt   = 32 // in a stat
	statBytes   = 68
	dataChanged = 3
	connected   = 3
)

// Server holds znodes in memory. Parents are implied by their children.
type Server struct {
	Addr string

	mu       sync.Mutex
	znodes   map[string]string
	watches  map[net.Conn]string
	owned    map[net.Conn][]string // ephemeral znodes
	versions map[string]uint32
	conns    []net.Conn
}

// Start serves on loopback until the test ends.
func Start(t testing.TB) *Server {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{Addr: listener.Addr().String(), znodes: map[string]string{}, watches: map[net.Conn]string{}, owned: map[net.Conn][]string{}, versions: map[string]uint32{}}
	t.Cleanup(func() {
		_ = listener.Close()
		s.Disconnect()
	})
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			s.mu.Lock()
			s.conns = append(s.conns, conn)
			s.mu.Unlock()
			go s.serve(conn)
		}
	}()
	return s
}

// Set creates or changes a znode.
func (s *Server) Set(path, data string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.znodes[path] = data
	s.versions[path]++
	for conn, watched := range s.watches {
		if watched == path {
			delete(s.watches, conn)
			send(conn, -1, 0, appendString(appendInts(nil, dataChanged, connected), path))
		}
	}
}

// Disconnect ends all sessions.
func (s *Server) Disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, conn := range s.conns {
		_ = conn.Close()
	}
	s.conns = nil
}

func (s *Server) serve(conn net.Conn) {
	defer func() { _ = conn.Close() }()
	if _, err := bounded.ReadFrame(conn, math.MaxUint32); err != nil {
		return
	}
	_, _ = conn.Write(appendString(nil, string(appendInts(nil, 0, 10000, 0, 1, 0)))) // version, timeout, id, no password
	for op := int32(0); op != opClose; {
		request, err := bounded.ReadFrame(conn, math.MaxUint32)
		if err != nil {
			return
		}
		op = int32(binary.BigEndian.Uint32(request[4:]))
		path := ""
		if len(request) > 12 {
			path = string(request[12:][:binary.BigEndian.Uint32(request[8:])])
		}
		s.mu.Lock()
		code, body := s.answer(conn, op, path, request)
		send(conn, int32(binary.BigEndian.Uint32(request)), code, body)
		s.mu.Unlock()
	}
}

func (s *Server) answer(conn net.Conn, op int32, path string, request []byte) (code int32, body []byte) {
	data, exists := s.znodes[path]
	last := binary.BigEndian.Uint32(request[len(request)-4:]) // a create's flags, or a set's version
	switch op {
	case opCreate:
		if exists {
			return errExists, nil
		}
		s.znodes[path] = dataIn(request, path)
		if last != 0 {
			s.owned[conn] = append(s.owned[conn], path)
		}
		return 0, appendString(nil, path)
	case opSetData:
		if !exists || last != s.versions[path] {
			return errVersion, nil
		}
		s.znodes[path] = dataIn(request, path)
		s.versions[path]++
	case opClose:
		for _, owned := range s.owned[conn] {
			delete(s.znodes, owned)
		}
		return 0, nil
	case opSync:
		return 0, appendString(nil, path)
	case opExists:
		if request[len(request)-1] != 0 {
			s.watches[conn] = path
		}
	case opGetData:
		body = appendString(nil, data)
	case opGetChildren2:
		var names []string
		for other := range s.znodes {
			below, ok := strings.CutPrefix(other, path+"/")
			if name, _, _ := strings.Cut(below, "/"); ok && !slices.Contains(names, name) {
				names, body, exists = append(names, name), appendString(body, name), true
			}
		}
		body = append(appendInts(nil, int32(len(names))), body...)
	default:
		return 0, nil
	}
	if !exists {
		return errNoNode, nil
	}
	stat := make([]byte, statBytes)
	binary.BigEndian.PutUint32(stat[versionAt:], s.versions[path])
	return 0, append(body, stat...)
}

// dataIn returns the data that follows the path of a request.
func dataIn(request []byte, path string) string {
	rest := request[12+len(path):]
	return string(rest[4:][:max(int32(binary.BigEndian.Uint32(rest)), 0)])
}

func send(conn net.Conn, xid, code int32, body []byte) {
	_, _ = conn.Write(appendString(nil, string(append(appendInts(nil, xid, 0, 1, code), body...)))) // the zxid takes two
}

func appendInts(b []byte, numbers ...int32) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, uint32(n))
	}
	return b
}

func appendString(b []byte, s string) []byte { return append(appendInts(b, int32(len(s))), s...) }
