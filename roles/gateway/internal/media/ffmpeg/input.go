package ffmpeg

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// Input is one media file, or the frames of an image sequence.
type Input struct {
	Files   []blob.Ref
	Ext     string   // of every file, in lower case with its dot
	Options []string // ffmpeg's input options, such as -ss

	Converter Converter         // if set, Workspace.Run reads its copy of a still image
	ToneMap   mediafile.ToneMap // the filters may use it
}

// IsImage reports whether files with a lower-case extension can be the frames of an Input.
func IsImage(ext string) bool {
	switch ext {
	case ".png", ".jpg", ".jpeg", ".webp", ".bmp", ".ppm", ".pgm", ".tif", ".tiff", ".exr", ".dpx", ".tga":
		return true
	}
	return false
}

// demuxer chooses ffmpeg's reader by extension. ffmpeg is never left to guess, because a playlist
// named clip.mp4 would make it open other addresses.
func demuxer(ext string) string {
	switch ext {
	case ".mp4", ".m4v", ".mov", ".m4a":
		return "mov"
	case ".webm", ".mkv":
		return "matroska"
	case ".mts", ".m2ts", ".ts":
		return "mpegts"
	case ".ogg", ".opus":
		return "ogg"
	case ".aif", ".aiff":
		return "aiff"
	case ".avi", ".mxf", ".gif", ".apng", ".wav", ".mp3", ".flac", ".aac", ".caf":
		return ext[1:]
	}
	return ""
}

// IsAudio reports whether the input's reader is one for audio files.
func (in Input) IsAudio() bool {
	return slices.Contains([]string{"ogg", "aiff", "wav", "mp3", "flac", "aac", "caf"}, demuxer(in.Ext))
}

// IsTransportStream reports whether the input is an MPEG transport stream.
func (in Input) IsTransportStream() bool { return demuxer(in.Ext) == "mpegts" }

// inputURL is where ffmpeg finds file number N. It reaches the address only through inputServer.
const inputURL = "http://input.invalid/"

func (in Input) arguments() ([]string, error) {
	var source []string
	switch {
	case IsImage(in.Ext):
		source = []string{"-f", "image2", "-start_number", "0", "-i", inputURL + "%d" + in.Ext}
	case demuxer(in.Ext) != "":
		source = []string{"-f", demuxer(in.Ext), "-i", inputURL + "0"}
	default:
		return nil, fmt.Errorf("unsupported file type %q", in.Ext)
	}
	return slices.Concat([]string{"-protocol_whitelist", "http,tcp"}, in.Options, source), nil
}

// inputServer lets one run of ffmpeg read and seek in its input, without a copy of the footage
// and without access to the blob store. It acts as ffmpeg's HTTP proxy, so that its password can
// be passed in the environment; other processes could read it on a command line.
type inputServer struct {
	blobs         blob.Store
	files         []blob.Ref
	proxyURL      string
	authorization string
	close         func()
	// failure is set if an input could not be read. ffmpeg may take that for the end of the file.
	failure atomic.Pointer[error]
}

func serveInput(ctx context.Context, blobs blob.Store, files []blob.Ref) (*inputServer, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, fmt.Errorf("could not serve ffmpeg's input: %w", err)
	}
	credentials := "ffmpeg:" + rand.Text()
	s := &inputServer{
		blobs: blobs, files: files,
		proxyURL:      "http://" + credentials + "@" + listener.Addr().String(),
		authorization: "Basic " + base64.StdEncoding.EncodeToString([]byte(credentials)),
	}
	server := &http.Server{Handler: s, ReadHeaderTimeout: probeTimeout}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // If it fails early, ffmpeg fails too.
	s.close = func() {
		_ = server.Close() // It can only report a listener that is already closed.
		serving.Wait()
	}
	return s, nil
}

func (s *inputServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if subtle.ConstantTimeCompare([]byte(r.Header.Get("Proxy-Authorization")), []byte(s.authorization)) != 1 {
		w.Header().Set("Proxy-Authenticate", `Basic realm="input"`)
		w.WriteHeader(http.StatusProxyAuthRequired)
		return
	}
	number, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), ".")
	i, err := strconv.Atoi(number)
	if err != nil || i < 0 || i >= len(s.files) {
		http.NotFound(w, r)
		return
	}
	f, err := s.blobs.Open(r.Context(), s.files[i])
	if err != nil {
		if r.Context().Err() == nil { // ffmpeg drops a request when it seeks or ends.
			s.failure.Store(&err)
		}
		w.WriteHeader(http.StatusBadGateway)
		return
	}
	defer func() {
		if err := f.Close(); err != nil { // A streamed file reports a failed read here.
			s.failure.Store(&err)
		}
	}()
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", time.Time{}, f)
}
