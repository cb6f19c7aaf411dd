package direct

import (
	"net"
	"reflect"
	"sync"

	"github.com/nats-io/nats-server/v2/server"
)

// routeTables are the private maps of a server that hold its routes.
var routeTables = []string{"routes", "accRoutes"}

// ListsRoutes reports whether this program's NATS server has the private fields that Routes uses.
func ListsRoutes() bool {
	for _, name := range routeTables {
		if f, ok := reflect.TypeFor[server.Server]().FieldByName(name); !ok || f.Type.Kind() != reflect.Map {
			return false
		}
	}
	return Supported() && field[sync.RWMutex](new(server.Server), "mu") != nil
}

// Routes returns the connections of the routes of s. The server has no hook for those that it has
// dialed, and no way to close one. Unless ListsRoutes, the result is nil.
func Routes(s *server.Server) (conns []net.Conn) {
	if !ListsRoutes() {
		return nil
	}
	var routes []any
	mu := field[sync.RWMutex](s, "mu")
	mu.RLock()
	for _, name := range routeTables {
		routes = appendPointers(routes, reflect.ValueOf(s).Elem().FieldByName(name))
	}
	mu.RUnlock()
	for _, route := range routes {
		mu, conn := field[sync.RWMutex](route, "mu"), field[net.Conn](route, "nc")
		if mu == nil || conn == nil {
			continue
		}
		mu.RLock()
		if *conn != nil {
			conns = append(conns, *conn)
		}
		mu.RUnlock()
	}
	return conns
}

// appendPointers adds the pointers that v holds in maps and slices of any depth.
func appendPointers(list []any, v reflect.Value) []any {
	switch v.Kind() {
	case reflect.Map, reflect.Slice:
		for _, element := range v.Seq2() {
			list = appendPointers(list, element)
		}
	case reflect.Pointer:
		if !v.IsNil() {
			list = append(list, reflect.NewAt(v.Type().Elem(), v.UnsafePointer()).Interface())
		}
	}
	return list
}
