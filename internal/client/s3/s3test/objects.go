package s3test

import (
	"bytes"
	"encoding/xml"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

func (s *Server) serveObject(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	from, _ := url.PathUnescape(r.Header.Get("X-Amz-Copy-Source"))
	source, sourceExists := s.objects[strings.TrimPrefix(from, Bucket+"/")]
	switch o, exists := s.objects[key]; {
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut && from == "":
		s.create(w, r, key, object{data: body, header: r.Header})
	case r.Method == http.MethodPut && sourceExists:
		s.create(w, r, key, object{data: source.data, header: r.Header})
	case r.Method == http.MethodPut || !exists:
		Refuse(w, http.StatusNotFound, "NoSuchKey")
	default:
		for name, values := range o.header {
			if strings.HasPrefix(name, "X-Amz-Meta-") {
				w.Header()[name] = values
			}
		}
		w.Header().Set("ETag", etag(o.data))
		http.ServeContent(w, r, "", o.modified, bytes.NewReader(o.data))
	}
}

func (s *Server) deleteObjects(w http.ResponseWriter, request []byte) {
	var list struct{ Object []struct{ Key string } }
	if err := xml.Unmarshal(request, &list); err != nil || len(list.Object) == 0 || len(list.Object) > 1000 {
		Refuse(w, http.StatusBadRequest, "MalformedXML")
		return
	}
	var deleted strings.Builder
	for _, o := range list.Object {
		delete(s.objects, o.Key)
		deleted.WriteString("<Deleted><Key>" + escaped(o.Key) + "</Key></Deleted>")
	}
	_, _ = io.WriteString(w, "<DeleteResult>"+deleted.String()+"</DeleteResult>")
}

func (s *Server) create(w http.ResponseWriter, r *http.Request, key string, o object) bool {
	old, exists := s.objects[key]
	if match := r.Header.Get("If-Match"); exists && r.Header.Get("If-None-Match") == "*" || match != "" && match != etag(old.data) {
		Refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return false
	}
	o.modified = time.Now()
	s.objects[key] = o
	reply(w, "<Bucket>"+Bucket+"</Bucket>")
	return true
}

func (s *Server) serveUpload(w http.ResponseWriter, r *http.Request, body []byte) {
	id := r.URL.Query().Get("uploadId")
	switch u := s.uploads[id]; {
	case u == nil:
		Refuse(w, http.StatusNotFound, "NoSuchUpload")
	case r.Method == http.MethodDelete:
		delete(s.uploads, id)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut:
		number, _ := strconv.Atoi(r.URL.Query().Get("partNumber"))
		u.parts[number] = body
		w.Header().Set("ETag", etag(body))
	default:
		if data, code := u.join(body); code != "" {
			Refuse(w, http.StatusBadRequest, code)
		} else if s.create(w, r, u.key, object{data: data, header: u.header}) {
			delete(s.uploads, id)
		}
	}
}

// join returns the object that a CompleteMultipartUpload request describes, or an error code.
func (u *upload) join(request []byte) (data []byte, code string) {
	var list struct {
		Part []struct {
			PartNumber int
			ETag       string
		}
	}
	if err := xml.Unmarshal(request, &list); err != nil || len(list.Part) == 0 {
		return nil, "MalformedXML"
	}
	for i, p := range list.Part {
		part, found := u.parts[p.PartNumber]
		if !found || strings.Trim(p.ETag, `"`) != strings.Trim(etag(part), `"`) {
			return nil, "InvalidPart"
		}
		if i < len(list.Part)-1 && len(part) < 5<<20 {
			return nil, "EntityTooSmall"
		}
		data = append(data, part...)
	}
	return data, ""
}
