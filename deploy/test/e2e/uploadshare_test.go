//go:build e2e

package e2e_test

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// announceUpload sends an upload's headers and the start of its form, and returns the answer.
func announceUpload(t *testing.T, a *e2e.Agent, c *e2e.Client, length, start string) string {
	t.Helper()
	host := strings.TrimPrefix(a.URL, "http://")
	conn, err := net.Dial("tcp", host)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_ = conn.SetDeadline(time.Now().Add(2 * time.Minute)) // go test has its own limit
	auth := base64.StdEncoding.EncodeToString([]byte(c.User + ":" + c.Pass))
	if _, err := fmt.Fprintf(conn, "POST /%s/upload/image HTTP/1.1\r\nHost: %s\r\nAuthorization: Basic %s\r\nContent-Type: multipart/form-data; boundary=x\r\n%s\r\n\r\n%s", c.User, host, auth, length, start); err != nil {
		t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	raw, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(raw)
}

func TestOnePersonsFootageDoesNotStopTheClass(t *testing.T) {
	t.Parallel()
	disk := smallDisk(t)
	shell(t, disk, "mount -o remount,size=500m . && mkdir state")
	a := e2e.Start(t, e2e.Options{StateDir: filepath.Join(disk, "state"), SharedFrontend: true})
	heavy, light := a.Client("user001"), a.Client("user002")
	footage := bytes.Repeat([]byte("footage "), 5<<20)
	upload(t, heavy, "rushes.mov", footage)
	e2e.Until(t, 2*time.Minute, "the log has its reserve", func() bool {
		found, _ := filepath.Glob(filepath.Join(a.StateDir, "raft", "ballast"))
		return len(found) == 1
	})
	free, total, err := blob.Space(disk)
	if err != nil {
		t.Fatal(err)
	}
	shell(t, disk, fmt.Sprintf("fallocate -l %d filler", free-total*18/100))

	answers := map[string]string{
		"known size":   announceUpload(t, a, heavy, "Content-Length: 5000000", strings.Repeat("-", 8<<10)),
		"unknown size": announceUpload(t, a, heavy, "Transfer-Encoding: chunked", "1\r\n-\r\n"),
	}
	for name, request := range map[string][2]string{
		"resumable": {"/workshop/uploads", `{"name":"more.mov","size":1000}`},
		"model":     {"/workshop/uploads", `{"name":"own.safetensors","folder":"loras","size":1000}`},
		"document":  {"/userdata/large.bin", strings.Repeat("x", 5<<20)},
	} {
		_, _, raw, err := heavy.Do("POST", request[0], request[1])
		if err != nil {
			t.Fatal(err)
		}
		answers[name] = string(raw)
	}
	for name, answer := range answers {
		if !strings.Contains(answer, "using 42 MB, and your share is") {
			t.Errorf("%s: %s", name, answer)
		}
	}
	upload(t, light, "frame.png", footage[:1<<20])
	work(t, light)
	work(t, heavy)
	if _, _, raw, err := heavy.Do("GET", "/view?filename=rushes.mov&type=input", nil); err != nil || !bytes.Equal(raw, footage) {
		t.Errorf("the footage came back as %d bytes, %v", len(raw), err)
	}
}
