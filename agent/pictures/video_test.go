package pictures_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/pictures"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

const (
	videoBytes = "the original video"
	proxyBytes = "its H.264 proxy"
)

func (s *shop) store(content []byte) cluster.Ref {
	s.Helper()
	ref, _, err := s.nodes["a"].Blobs.Put(s.Context(), bytes.NewReader(content), -1)
	if err != nil {
		s.Fatal(err)
	}
	return ref
}

// renderVideo runs a job that sends no previews and saves one video with a poster and a proxy.
func (s *shop) renderVideo(u cluster.User, name string, poster []byte) {
	s.Helper()
	s.renderVideoInOrder(u, name, poster, nil)
}

// renderVideoInOrder is renderVideo. Unless beforePoster is nil, the job ends first, and then that is called.
func (s *shop) renderVideoInOrder(u cluster.User, name string, poster []byte, beforePoster func()) {
	s.Helper()
	j, work := s.run(u, "video"), s.nodes["g"].Work()
	out := []files.NewOutput{{Item: name, Area: files.Output, Name: name, Ref: s.store([]byte(videoBytes)), Size: int64(len(videoBytes))}}
	places, _, err := work.Outputs(s.Context(), j.Lease, out)
	if err != nil {
		s.Fatal(err)
	}
	out[0].Proxies = files.Proxies{Poster: s.store(poster), Proxy: s.store([]byte(proxyBytes)), Millis: 5000}
	attach := func() {
		if _, _, err := work.Outputs(s.Context(), j.Lease, out); err != nil {
			s.Fatal(err)
		}
	}
	if beforePoster == nil {
		attach()
	}
	preview, err := json.Marshal(places[0])
	if err != nil {
		s.Fatal(err)
	}
	if err := work.GpuDone(s.Context(), j.Lease); err != nil {
		s.Fatal(err)
	}
	if err := work.Finish(s.Context(), jobs.Finish{Lease: j.Lease, State: jobs.Done, History: out[0].Ref, Outputs: 1, Preview: preview}); err != nil {
		s.Fatal(err)
	}
	if beforePoster != nil {
		beforePoster()
		attach()
	}
	time.Sleep(time.Second) // virtual time, in which every node applies it
}

func (s *shop) post(at, actor, path, body string) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	s.rooms[at]["POST "+path](w, httptest.NewRequestWithContext(cluster.ActedBy(s.Context(), actor), http.MethodPost, path, strings.NewReader(body)))
	return w
}

// ticket asks for a ticket to Ann's results, or renews one.
func (s *shop) ticket(at, renew string) string {
	s.Helper()
	w := s.post(at, "admin", "/api/playback", `{"user":"ann","ticket":"`+renew+`"}`)
	var answer struct{ Ticket string }
	if err := json.Unmarshal(w.Body.Bytes(), &answer); err != nil || answer.Ticket == "" {
		s.Fatalf("ticket: %d %s", w.Code, w.Body)
	}
	return answer.Ticket
}

// play requests a file as a <video> element does, without a sign-in.
func (s *shop) play(at, query, byteRange string) *httptest.ResponseRecorder {
	r := httptest.NewRequestWithContext(s.Context(), http.MethodGet, "/playback?"+query, http.NoBody)
	if byteRange != "" {
		r.Header.Set("Range", "bytes="+byteRange)
	}
	w := httptest.NewRecorder()
	s.rooms[at]["GET /playback"](w, r)
	return w
}

func TestWallShowsVideoPosters(t *testing.T) {
	for _, name := range []string{"shot_00001_.mp4", "shot_00001_.mxf"} {
		inVirtualTime(t, func(s *shop) {
			poster := drawn(500)
			s.renderVideo("ann", name, poster)
			s.run("ann", "no-previews") // the poster stays while this runs
			p, leave := s.open("q", 0)
			defer leave()
			s.until("the tile has a picture", 5*time.Second, func() bool { return len(p.of("ann")) > 0 })
			if got := p.of("ann")[0]; got.Kind != "result" || !bytes.Equal(got.Picture, poster) {
				s.Errorf("%s: the tile shows a %s of %d bytes, want the poster", name, got.Kind, len(got.Picture))
			}
			var results []pictures.Result
			if err := json.Unmarshal(s.ask("q", "admin", "results", url.Values{"of": {"ann"}}).Body.Bytes(), &results); err != nil {
				s.Fatal(err)
			}
			want := pictures.File{Name: name, Kind: "video", Bytes: int64(len(videoBytes)), ID: "ann/output//" + name, Poster: true, Proxy: true, Millis: 5000}
			if got := results[0].Files[0]; got != want {
				s.Errorf("got %+v, want %+v", got, want)
			}
		})
	}
}

func TestWallShowsAPosterThatArrivesAfterItsJob(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		poster := drawn(500)
		p, leave := s.open("q", 0)
		defer leave()
		s.renderVideoInOrder("ann", "shot_00001_.mp4", poster, func() {
			s.until("the tile has the result without a poster", 5*time.Second, func() bool { return len(p.of("ann")) > 0 })
		})
		s.until("the tile has the poster", 5*time.Second, func() bool {
			shown := p.of("ann")
			return bytes.Equal(shown[len(shown)-1].Picture, poster)
		})
	})
}

func TestTicketStreamsVideoAndIsLogged(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		poster := drawn(500)
		s.renderVideo("ann", "shot.mov", poster)
		for _, at := range []string{"a", "q"} { // q has no gateway and relays
			file := "id=ann/output//shot.mov&ticket=" + s.ticket(at, "")
			for _, c := range []struct {
				query, byteRange string
				status           int
				kind, body       string
			}{
				{"", "", http.StatusOK, "video/quicktime", videoBytes},
				{"", "4-11", http.StatusPartialContent, "video/quicktime", "original"},
				{"&proxy=1", "4-8", http.StatusPartialContent, "video/mp4", "H.264"},
				{"&poster=1", "", http.StatusOK, "image/png", string(poster)},
			} {
				w := s.play(at, file+c.query, c.byteRange)
				if w.Code != c.status || w.Header().Get("Content-Type") != c.kind || w.Body.String() != c.body {
					t.Errorf("%s %q %q: got %d, %s, %d bytes", at, c.query, c.byteRange, w.Code, w.Header().Get("Content-Type"), w.Body.Len())
				}
				if !strings.HasPrefix(w.Header().Get("Content-Security-Policy"), "sandbox") {
					t.Errorf("%s %q: the file is not sandboxed", at, c.query)
				}
			}
			time.Sleep(time.Second)
		}
		var looks []classroom.Look
		s.nodes["a"].Core.Machine.Classroom(func(t *classroom.Table) { looks = t.Looks("ann").Last })
		if len(looks) != 1 || looks[0].Actor != "admin" || !looks[0].Results {
			t.Errorf("ann is told of %+v, want one look by admin", looks)
		}
	})
}

func TestPlayerGetsTheIndexFirstAndDownloadsTheOriginal(t *testing.T) {
	original, err := os.ReadFile("../../roles/gateway/internal/media/faststart/testdata/index-last.mp4")
	if err != nil {
		t.Fatal(err)
	}
	inVirtualTime(t, func(s *shop) {
		out := []files.NewOutput{{Item: "9/0", Area: files.Output, Name: "shot.mp4", Ref: s.store(original), Size: int64(len(original))}}
		if _, _, err := s.nodes["g"].Work().Outputs(s.Context(), s.run("ann", "video").Lease, out); err != nil {
			s.Fatal(err)
		}
		time.Sleep(time.Second)
		for _, at := range []string{"a", "q"} { // q has no gateway and relays
			file := "id=ann/output//shot.mp4&ticket=" + s.ticket(at, "")
			played := s.play(at, file+"&play=1", "0-99").Body.String() + s.play(at, file+"&play=1", "100-").Body.String()
			if len(played) != len(original) || strings.Index(played, "moov") > strings.Index(played, "mdat") {
				s.Errorf("%s: the player got %d of %d bytes, with the index at %d", at, len(played), len(original), strings.Index(played, "moov"))
			}
			if info := s.play(at, file+"&info=1", ""); info.Header().Get("Content-Type") != "application/json" || !strings.Contains(info.Body.String(), `"kind":"video"`) {
				s.Errorf("%s: the description is %.80q", at, info.Body)
			}
			if !bytes.Equal(s.play(at, file, "").Body.Bytes(), original) {
				s.Errorf("%s: the download is not the original", at)
			}
		}
	})
}

func TestTicketIsLimitedToOnePersonAndExpires(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		s.renderVideo("ann", "shot.mp4", drawn(500))
		s.renderVideo("bob", "shot.mp4", drawn(500))
		ticket := s.ticket("a", "")
		check := func(what, at, user, ticket string, want int) {
			t.Helper()
			if got := s.play(at, "id="+user+"/output//shot.mp4&ticket="+ticket, "").Code; got != want {
				t.Errorf("%s: got %d, want %d", what, got, want)
			}
		}
		check("valid", "a", "ann", ticket, http.StatusOK)
		check("no ticket", "a", "ann", "", http.StatusUnauthorized)
		check("another person's file", "a", "bob", ticket, http.StatusUnauthorized)
		time.Sleep(121 * time.Second)
		check("expired", "a", "ann", ticket, http.StatusUnauthorized)
		check("renewed on another gateway", "b", "ann", s.ticket("b", ticket), http.StatusOK)
		s.post("b", "admin", "/api/playback/end", `{"ticket":"`+ticket+`"}`)
		check("revoked", "b", "ann", ticket, http.StatusUnauthorized)

		for _, c := range []struct {
			at, actor, body string
			want            int
		}{
			{"a", "", `{"user":"ann"}`, http.StatusUnauthorized},
			{"a", "admin", `{"user":"nobody"}`, http.StatusNotFound},
			{"a", "admin", `{"user":"ann","ticket":"short"}`, http.StatusBadRequest},
			{"g", "admin", `{"user":"ann"}`, http.StatusForbidden},
		} {
			if got := s.post(c.at, c.actor, "/api/playback", c.body).Code; got != c.want {
				t.Errorf("%+v: got %d", c, got)
			}
		}
	})
}

func TestImageSequenceIsOneResult(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		s.renderVideo("ann", "clip.mp4", drawn(200))
		made := map[string][]byte{"batch_00001_.png": drawn(200), "batch_00002_.png": drawn(200)}
		for frame := 1; frame <= 61; frame++ {
			made[fmt.Sprintf("plate_%05d_.png", frame)] = []byte("frame")
			made[fmt.Sprintf("depth.%d.exr", 980+frame)] = []byte("frame")
		}
		s.run("ann", "frames").end(files.Output, made)
		time.Sleep(time.Second) // virtual time
		var results []pictures.Result
		if err := json.Unmarshal(s.ask("a", "admin", "results", url.Values{"of": {"ann"}}).Body.Bytes(), &results); err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, result := range results {
			for _, f := range result.Files {
				got = append(got, fmt.Sprint(f.Name, " ", f.Images))
			}
		}
		want := []string{"batch_00001_.png 0", "batch_00002_.png 0", "depth.981.exr 61", "plate_00001_.png 61", "clip.mp4 0"}
		if !slices.Equal(got, want) {
			t.Errorf("the results are %q, want %q", got, want)
		}
	})
}
