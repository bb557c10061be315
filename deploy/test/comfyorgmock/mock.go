// Package comfyorgmock simulates the Comfy.org API that ComfyUI's paid nodes call: Kling 3 video, Gemini
// images, Meshy models and uploads. It follows the nodes' source in ComfyUI 0.33 and 0.50, shares no code
// with the agent, and has never been compared with Comfy.org itself. Videos need ffmpeg.
//
// Start the mock before ComfyUI, so that it is closed after it: ComfyUI probes public websites when a
// connection to the API fails.
package comfyorgmock

import (
	"encoding/json"
	"image/color"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

const (
	// KeyPrefix starts every key that the mock accepts, as in KeyPrefix+"ann". Other keys get 401.
	KeyPrefix = "comfyui-valid-"
	// NoCreditsKey is accepted, but every generation gets 402.
	NoCreditsKey = KeyPrefix + "no-credits"
	// Refused in a prompt makes the provider's content review reject it. Nothing is charged.
	Refused = "REFUSE"
	// PollFails followed by an HTTP status, in a video's prompt, gives every poll that status after the charge.
	PollFails = "POLL"
	// DownloadFails in a video's prompt makes its result a 404 after the charge.
	DownloadFails = "LOST"
	// ReplyEmpty in an image's prompt charges for a reply without an image.
	ReplyEmpty = "EMPTY"
	// CreditsPerDollar is the rate at which the nodes convert prices.
	CreditsPerDollar = 211
)

// Charge is one generation that an account paid for.
type Charge struct {
	Key     string
	Job     string // the prompt ID in the ComfyUI that asked
	Model   string
	Prompt  string // storyboards are joined with newlines
	Dollars float64
	Credits float64
	Colour  color.RGBA // fills the result, and differs for each of 216 consecutive charges
	Fetched bool       // ComfyUI has asked for the finished result
}

// task is a generation that the provider has accepted.
type task struct {
	Charge
	seconds int
	refused bool
	ready   chan struct{} // closed unless the task is held
}

func (t *task) held() bool {
	select {
	case <-t.ready:
		return false
	default:
		return true
	}
}

// Mock is a running API.
type Mock struct {
	URL string // the value for ComfyUI's --comfy-api-base

	t       testing.TB
	mu      sync.Mutex
	tasks   []*task // the index is the task's ID
	holding bool
	uploads int

	uploadGate  chan struct{} // nil unless uploads are held
	heldUploads int
}

// Start serves the API on the loopback interface until the test ends.
func Start(t testing.TB) *Mock {
	m := &Mock{t: t}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /customers/storage", authenticated(m.createUpload))
	mux.HandleFunc("PUT /uploads/{id}", m.receiveUpload)
	mux.HandleFunc("POST /proxy/vertexai/gemini/{model}", authenticated(m.generateImage))
	for _, mode := range []string{"text2video", "image2video"} {
		mux.HandleFunc("POST /proxy/kling/v1/videos/"+mode, authenticated(m.createVideo))
		mux.HandleFunc("GET /proxy/kling/v1/videos/"+mode+"/{id}", authenticated(m.pollVideo))
	}
	mux.HandleFunc("GET /videos/{id}", m.downloadVideo)
	m.serveMeshy(mux)
	server := httptest.NewServer(mux)
	m.URL = server.URL
	t.Cleanup(func() {
		m.Release()
		m.ReleaseUploads()
		server.Close()
	})
	return m
}

// Ledger returns the charges so far, oldest first.
func (m *Mock) Ledger() []Charge {
	m.mu.Lock()
	defer m.mu.Unlock()
	var charges []Charge
	for _, t := range m.tasks {
		if !t.refused {
			charges = append(charges, t.Charge)
		}
	}
	return charges
}

// Charges returns the charges for exactly this prompt.
func (m *Mock) Charges(prompt string) []Charge {
	return slices.DeleteFunc(m.Ledger(), func(c Charge) bool { return c.Prompt != prompt })
}

// Hold keeps new generations in progress until Release. They are charged when they are accepted.
func (m *Mock) Hold() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.holding = true
}

// Release finishes all held generations and stops holding new ones. Kling's nodes notice at their next
// poll, within five seconds.
func (m *Mock) Release() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.holding = false
	for _, t := range m.tasks {
		if t.held() {
			close(t.ready)
		}
	}
}

// InProgress returns the number of held generations.
func (m *Mock) InProgress() (n int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, t := range m.tasks {
		if t.held() {
			n++
		}
	}
	return n
}

// accept records a generation. If the account has no credits, it answers the request and returns nil.
func (m *Mock) accept(w http.ResponseWriter, r *http.Request, c Charge, seconds int) (id string, t *task) {
	c.Key, c.Job, c.Credits = keyOf(r), r.Header.Get("Comfy-Job-Id"), c.Dollars*CreditsPerDollar
	if c.Key == NoCreditsKey {
		reply(w, http.StatusPaymentRequired, object{"message": "insufficient credits"})
		return "", nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	n := len(m.tasks)
	level := func(digit int) uint8 { return uint8(digit%6*40 + 20) }
	c.Colour = color.RGBA{R: level(n), G: level(n / 6), B: level(n / 36), A: 255}
	t = &task{Charge: c, seconds: seconds, refused: strings.Contains(c.Prompt, Refused), ready: make(chan struct{})}
	if !m.holding || t.refused {
		close(t.ready)
	}
	m.tasks = append(m.tasks, t)
	return strconv.Itoa(n), t
}

// find returns the task that the path names, or nil.
func (m *Mock) find(r *http.Request) *task {
	m.mu.Lock()
	defer m.mu.Unlock()
	n, err := strconv.Atoi(r.PathValue("id"))
	if err != nil || n < 0 || n >= len(m.tasks) {
		return nil
	}
	return m.tasks[n]
}

func (m *Mock) markFetched(t *task) {
	m.mu.Lock()
	defer m.mu.Unlock()
	t.Fetched = true
}

func (m *Mock) createUpload(w http.ResponseWriter, _ *http.Request) {
	m.mu.Lock()
	m.uploads++
	url := m.URL + "/uploads/" + strconv.Itoa(m.uploads)
	m.mu.Unlock()
	reply(w, http.StatusOK, object{"upload_url": url, "download_url": url})
}

// HoldUploads delays the replies to uploads until ReleaseUploads. A node buys only after its upload.
func (m *Mock) HoldUploads() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.uploadGate == nil {
		m.uploadGate = make(chan struct{})
	}
}

// ReleaseUploads answers the held uploads and stops holding new ones.
func (m *Mock) ReleaseUploads() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.uploadGate != nil {
		close(m.uploadGate)
	}
	m.uploadGate, m.heldUploads = nil, 0
}

// HeldUploads returns the number of uploads that have arrived since HoldUploads.
func (m *Mock) HeldUploads() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.heldUploads
}

func (m *Mock) receiveUpload(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body) // The client may have been stopped.
	m.mu.Lock()
	gate := m.uploadGate
	if gate != nil {
		m.heldUploads++
	}
	m.mu.Unlock()
	if gate != nil {
		<-gate
	}
}

// keyOf returns the request's API key or sign-in token.
func keyOf(r *http.Request) string {
	if token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer "); ok {
		return token
	}
	return r.Header.Get("X-API-KEY")
}

func authenticated(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if !strings.HasPrefix(keyOf(r), KeyPrefix) {
			_, _ = io.Copy(io.Discard, r.Body) // Otherwise the server drops the connection after a large body.
			reply(w, http.StatusUnauthorized, object{"message": "invalid API key"})
			return
		}
		next(w, r)
	}
}

type object = map[string]any

func reply(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(body) // The client may have been stopped.
}

// badRequest uses the error format that the nodes show to the user.
func badRequest(w http.ResponseWriter, message string) {
	reply(w, http.StatusBadRequest, object{"error": object{"message": message}})
}
