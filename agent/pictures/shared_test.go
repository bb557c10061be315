package pictures_test

import (
	"bytes"
	"encoding/json"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
)

// The dashboard reaches a take only while it is shared with staff, by sign-in or by ticket, on any server.
func TestDashboardReachesOnlyTakesSharedWithStaff(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		image := drawn(16)
		tagged := append(bytes.Clone(image), "prompt"...)
		file := files.Picked{Place: files.Place{Area: files.Output, Name: "rain.png"}, Ref: s.store(tagged)}
		share := func(to sharing.Audience) {
			s.do(&sharing.Put{Owner: "ann", Take: "t", File: file, Title: "Rain", To: to})
			time.Sleep(time.Second) // virtual time, in which every node applies it
		}
		s.do(&files.Adopt{User: "ann", Files: []files.File{{Place: file.Place, Ref: file.Ref, Size: int64(len(tagged)), Prompt: "p"}}})
		var issued struct{ Ticket string }
		if err := json.Unmarshal(s.post("q", "admin", "/api/playback", `{"shared":true}`).Body.Bytes(), &issued); err != nil {
			s.Fatal(err)
		}
		query, playback := url.Values{"share": {"1"}, "format": {"csv"}}, "share=1&ticket="+issued.Ticket
		wantHidden := func() {
			s.Helper()
			for what, code := range map[string]int{
				"media": s.ask("q", "admin", "shares/media", query).Code, "playback": s.play("q", playback, "").Code,
				"comments": s.ask("q", "admin", "shares/comments", query).Code, "markers": s.ask("q", "admin", "shares/markers", query).Code,
				"add":      s.post("q", "admin", "/api/shares/comments", `{"share":"1","text":"a"}`).Code,
				"remove":   s.post("q", "admin", "/api/shares/comments/remove", `{"share":"1","comment":"2"}`).Code,
				"withdraw": s.post("q", "admin", "/api/shares/withdraw", `{"share":"1"}`).Code,
			} {
				if code != 404 {
					s.Errorf("%s: %d", what, code)
				}
			}
			if got := s.post("q", "admin", "/api/shares/playlist", `{"shares":["1"]}`).Body.String(); got != `{"shares":[],"version":"","playlist":[]}`+"\n" {
				s.Errorf("listing = %s", got)
			}
		}
		share(sharing.Audience{People: []cluster.User{"bob"}})
		wantHidden()

		share(sharing.Audience{Instructor: true})
		if w := s.play("q", playback+"&format=csv", ""); !bytes.Equal(w.Body.Bytes(), image) || w.Header().Get("Cache-Control") != "no-store" {
			s.Errorf("playback: %d %v", w.Code, w.Header())
		}
		for _, other := range []string{"share=1&ticket=" + s.ticket("q", ""), "share=1", "id=ann/output//rain.png&ticket=" + issued.Ticket} {
			if code := s.play("q", other, "").Code; code != 401 {
				s.Errorf("playback?%s: %d", other, code)
			}
		}
		s.post("b", "admin", "/api/shares/comments", `{"share":"1","text":"Warmer","at_ms":1500}`)
		s.post("a", "admin", "/api/shares/playlist", `{"shares":["1"]}`)
		if got := s.ask("b", "admin", "shares/markers", query).Body.String(); !strings.Contains(got, "00:00:01:12,1.500,24,The instructor,Warmer") {
			s.Errorf("markers = %s", got)
		}
		if got := s.ask("a", "admin", "shares", nil).Body.String(); !strings.Contains(got, `"playlist":["1"]`) {
			s.Errorf("listing = %s", got)
		}
		if anonymous, onGPU := s.ask("a", "", "shares", nil).Code, s.ask("g", "admin", "shares", nil).Code; anonymous != 401 || onGPU != 403 {
			s.Errorf("without a sign-in: %d; on a GPU-only machine: %d", anonymous, onGPU)
		}
		s.post("q", "admin", "/api/shares/withdraw", `{"share":"1"}`)
		wantHidden()
	})
}
