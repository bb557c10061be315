package gpu_test

import (
	"bufio"
	"crypto/sha1"
	"encoding/base64"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/events"
	"github.com/fasthttp/websocket"
	"github.com/google/uuid"
)

// scripted is a ComfyUI that says what a test tells it to.
type scripted struct {
	endpoint
	// prompt answers POST /prompt; id is the prompt's.
	prompt  func(w http.ResponseWriter, id string)
	view    http.HandlerFunc
	upload  func(name, folder string) string // answers the name a file got
	info    string                           // of its classes
	reading func()                           // is called before they are answered
	files   map[string]string                // other answers, by escaped path and query

	unhealthy func() bool   // whether /system_stats fails
	stats     func() string // replaces its usual answer

	mu          sync.Mutex
	conns       map[net.Conn]bool
	hears       map[string]net.Conn // by client id: the newest socket, until any of that id ends
	greeting    string              // to a new socket
	dials       int
	queue       string
	failQueue   func()            // if set, the next GET /queue calls it and then fails
	history     map[string]string // by prompt id
	interrupted []string
	last        []byte          // body of the last prompt
	saidOver    bool            // it has sent that prompt's last event
	selfCheck   bool            // the current job is the self-check
	checkSocket *websocket.Conn // the self-check's
}

func newScripted(t *testing.T, be backend) *scripted {
	t.Helper()
	s, handler := scriptedHandler(t)
	server := httptest.NewServer(handler)
	s.url = server.URL
	s.use(be)
	t.Cleanup(server.Close)
	t.Cleanup(s.cut)
	return s
}

func scriptedHandler(t *testing.T) (*scripted, http.Handler) {
	s := &scripted{endpoint: endpoint{t: t}, conns: map[net.Conn]bool{}, hears: map[string]net.Conn{}, history: map[string]string{}, queue: `{"queue_running":[],"queue_pending":[]}`}
	mux := http.NewServeMux()
	mux.HandleFunc("GET /api/system_stats", func(w http.ResponseWriter, _ *http.Request) {
		if s.unhealthy != nil && s.unhealthy() {
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		if s.stats != nil {
			_, _ = io.WriteString(w, s.stats())
			return
		}
		io.WriteString(w, `{"system":{"comfyui_version":"9.9"},"devices":[{"name":"none","vram_total":1,"vram_free":1}]}`)
	})
	s.info = `{"Thing":{"input":{},"output":[],"output_node":true},"SaveImageWebsocket":{"input":{},"output":[],"output_node":true}}`
	mux.HandleFunc("GET /api/object_info", func(w http.ResponseWriter, _ *http.Request) {
		if s.reading != nil {
			s.reading()
		}
		io.WriteString(w, s.info)
	})
	mux.HandleFunc("GET /", func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		body, ok := s.files[r.URL.RequestURI()]
		s.mu.Unlock()
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			return
		}
		io.WriteString(w, body)
	})
	mux.HandleFunc("GET /ws", func(w http.ResponseWriter, r *http.Request) {
		if strings.HasPrefix(r.URL.Query().Get("clientId"), "self-check") {
			s.greetSelfCheck(w, r)
			return
		}
		s.socket(w, r)
	})
	mux.HandleFunc("GET /api/view", func(w http.ResponseWriter, r *http.Request) { s.view(w, r) })
	mux.HandleFunc("GET /api/queue", func(w http.ResponseWriter, _ *http.Request) {
		s.mu.Lock()
		queue, fail := s.queue, s.failQueue
		s.failQueue = nil
		s.mu.Unlock()
		if fail != nil {
			fail()
			w.WriteHeader(http.StatusInternalServerError)
			return
		}
		io.WriteString(w, queue)
	})
	mux.HandleFunc("GET /api/history/{id}", func(w http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if h, ok := s.history[r.PathValue("id")]; ok {
			fmt.Fprintf(w, `{%q:%s}`, r.PathValue("id"), h)
			return
		}
		io.WriteString(w, "{}")
	})
	s.posts(mux)
	s.hookRoutes(mux)
	return s, mux
}

func (s *scripted) posts(mux *http.ServeMux) {
	t := s.t
	mux.HandleFunc("POST /api/interrupt", func(_ http.ResponseWriter, r *http.Request) {
		raw, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.interrupted = append(s.interrupted, string(raw))
	})
	mux.HandleFunc("POST /api/prompt", func(w http.ResponseWriter, r *http.Request) {
		var body struct {
			ID     string `json:"prompt_id"`
			Client string `json:"client_id"`
		}
		raw, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		selfCheck := s.selfCheck
		s.last, s.saidOver = raw, false
		s.mu.Unlock()
		if selfCheck {
			s.passSelfCheck(raw)
			s.accept(w, "self-check")
			return
		}
		if err := json.Unmarshal(raw, &body); err != nil || uuid.Validate(body.Client) != nil {
			t.Errorf("prompt %+v, %v", body, err)
		}
		s.prompt(w, body.ID)
	})
	mux.HandleFunc("POST /api/queue", func(http.ResponseWriter, *http.Request) { // deletes pending jobs
		s.mu.Lock()
		defer s.mu.Unlock()
		if strings.Contains(s.queue, `"queue_running":[]`) {
			s.queue = `{"queue_running":[],"queue_pending":[]}`
		}
	})
	mux.HandleFunc("POST /api/upload/image", func(w http.ResponseWriter, r *http.Request) {
		_, head, err := r.FormFile("image")
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprintf(w, `{"name":%q,"subfolder":%q,"type":"input"}`, s.upload(head.Filename, r.FormValue("subfolder")), r.FormValue("subfolder"))
	})
	mux.HandleFunc("PUT /api/etn/image/{id}", func(w http.ResponseWriter, r *http.Request) { // held in memory under that id
		raw, _ := io.ReadAll(r.Body)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.files[r.URL.Path] = string(raw)
		w.WriteHeader(http.StatusCreated)
	})
	mux.HandleFunc("POST /", func(http.ResponseWriter, *http.Request) {})
}

// socket speaks as much of RFC 6455 as a server needs that only sends.
func (s *scripted) socket(w http.ResponseWriter, r *http.Request) {
	conn, rw, err := http.NewResponseController(w).Hijack()
	if err != nil {
		s.t.Error(err)
		return
	}
	sum := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	id := r.URL.Query().Get("clientId")
	s.mu.Lock() // held across the handshake, so that a connected worker is always registered
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n\r\n", base64.StdEncoding.EncodeToString(sum[:]))
	s.conns[conn] = true
	s.hears[id] = conn
	s.dials++
	greeting := s.greeting
	s.mu.Unlock()
	if greeting != "" {
		s.send(1, []byte(greeting))
	}
	go func() {
		defer conn.Close()
		untilClosed(rw.Reader)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.hears, id) // whoever has the name by now
	}()
}

// untilClosed reads small frames until one closes, or none comes.
func untilClosed(r *bufio.Reader) {
	for {
		head := make([]byte, 2)
		if _, err := io.ReadFull(r, head); err != nil || head[0] == 0x88 {
			return
		}
		n := int(head[1] & 0x7f)
		if n == 126 {
			if _, err := io.ReadFull(r, head); err != nil {
				return
			}
			n = int(binary.BigEndian.Uint16(head))
		}
		if _, err := r.Discard(4 + n); err != nil {
			return
		}
	}
}

// deafen is another socket that comes and goes under the names of those that are open.
func (s *scripted) deafen() {
	s.mu.Lock()
	defer s.mu.Unlock()
	clear(s.hears)
}

// cut breaks the open sockets.
func (s *scripted) cut() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.Close()
	}
	clear(s.conns)
}

func (s *scripted) send(opcode byte, payload []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write(opcode, payload)
}

// write sends; the lock is held.
func (s *scripted) write(opcode byte, payload []byte) {
	s.saidOver = s.saidOver || strings.Contains(string(payload), `"node":null`)
	head := []byte{0x80 | opcode, 126}
	head = binary.BigEndian.AppendUint16(head, uint16(len(payload)))
	for _, c := range s.hears {
		if _, err := c.Write(append(head, payload...)); err != nil {
			s.t.Logf("send: %v", err)
		}
	}
}

// say sends messages; ID in them becomes the prompt's id.
func (s *scripted) say(id string, messages ...string) {
	for _, m := range messages {
		s.send(1, []byte(s.fill(m, id)))
	}
}

func (s *scripted) frame(f events.Frame) { s.send(2, f.Encode()) }

func (s *scripted) keep(id, entry string) {
	entry = s.fill(entry, id)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history[id] = entry
}

// folders are those of results.
var folders = regexp.MustCompile(`gw-files/[0-9a-f-]{36}/out`)

// fill puts the id of a prompt, and the folder that it was sent with, into what a test says.
func (s *scripted) fill(text, id string) string {
	if s.host != nil {
		text = s.inWorkspace(text)
	} else if there := folders.FindString(s.body()); there != "" {
		text = strings.ReplaceAll(text, "gw-files/ID/out", there)
	}
	return strings.ReplaceAll(text, "ID", id)
}

// body is the last prompt as it was sent; sent is its graph.
func (s *scripted) body() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return string(s.last)
}

func (s *scripted) sent() []byte {
	var body struct {
		Prompt json.RawMessage `json:"prompt"`
	}
	if err := json.Unmarshal([]byte(s.body()), &body); err != nil {
		s.t.Error(err)
	}
	return body.Prompt
}

func (s *scripted) accept(w http.ResponseWriter, id string) {
	fmt.Fprintf(w, `{"prompt_id":%q,"number":7,"node_errors":{}}`, id)
}

const (
	sayStart   = `{"type":"execution_start","data":{"prompt_id":"ID","timestamp":1700000000001}}`
	sayCached  = `{"type":"execution_cached","data":{"nodes":[],"prompt_id":"ID","timestamp":1700000000002}}`
	sayRuns    = `{"type":"executing","data":{"node":"1","display_node":"1","prompt_id":"ID"}}`
	sayPicture = `{"type":"executed","data":{"node":"1","display_node":"1","output":` + picture + `,"prompt_id":"ID"}}`
	saySuccess = `{"type":"execution_success","data":{"prompt_id":"ID","timestamp":1700000000009}}`
	sayOver    = `{"type":"executing","data":{"node":null,"prompt_id":"ID"}}`

	picture = `{"images":[{"filename":"a_00007_.png","subfolder":"gw-files/ID/out","type":"output","abs_path":"/root/ComfyUI/output/gw-files/ID/out/a_00007_.png","format":"odd"}],"animated":[false]}`
	// What a server says whose history keeps no more than headings.
	bareEntry = `{"prompt":[0,"ID",{},{},["1"]],"outputs":{"1":` + picture + `},"status":{"status_str":"success","completed":true,"messages":["execution_start","execution_cached","execution_success"]},"meta":{"1":{"node_id":"1","display_node":"1","parent_node":null,"real_node_id":"1"}}}`

	thing = `{"1":{"class_type":"Thing","inputs":{"filename_prefix":"a"}}}`
)
