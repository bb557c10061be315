//go:build e2e

package e2e_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"image"
	"image/png"
	"io"
	"maps"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// A bucketClass is a class whose server has a small disk and moves older files to a bucket.
type bucketClass struct {
	t           *testing.T
	disk        string
	keeping     keeping
	kit         string
	server, gpu *e2e.Agent
	random      *rand.Rand
	// files maps each user's /view addresses to their checksums.
	files                 map[string]map[string][sha256.Size]byte
	stored                int64
	jobs                  []string
	delayedUploads, kills int
}

var bucketClassUsers = []string{"user001", "user002"}

// serverDisk is the smallest disk on which the log still has its 64 MiB when jobs are refused.
func serverDisk(t *testing.T) string {
	t.Helper()
	disk := smallDisk(t)
	shell(t, disk, "mount -o remount,size=440m .")
	return disk
}

func startBucketClass(t *testing.T, gpuArgs ...string) *bucketClass {
	t.Helper()
	s3, hall := s3test.Start(t), e2e.Hall(t)
	c := &bucketClass{
		t: t, disk: serverDisk(t), keeping: keeping{spec: s3.Spec, path: s3.Bucket, env: s3.Env(), server: s3},
		random: rand.New(rand.NewPCG(5, 1)), files: map[string]map[string][sha256.Size]byte{"user001": {}, "user002": {}},
	}
	c.startServer(hall, "--offload-files")
	c.kit = c.keeping.kit(t, c.server)
	c.gpu = e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: gpuArgs})
	awaitIdleGPUs(t, c.server, 1)
	return c
}

func (c *bucketClass) startServer(hall string, args ...string) {
	c.t.Helper()
	c.server = e2e.Start(c.t, e2e.Options{
		Roles: "queue,gateway", Hall: hall, Name: "server", StateDir: c.disk, SharedFrontend: true, Env: c.keeping.env,
		Args: append(args, "--backup-to="+c.keeping.spec, "--backup-every=1h"),
	})
}

// diskUse returns the size of the server's disk and the percentage that is used.
func (c *bucketClass) diskUse() (size, percent int64) {
	c.t.Helper()
	var s syscall.Statfs_t
	if err := syscall.Statfs(c.disk, &s); err != nil {
		c.t.Fatal(err)
	}
	return int64(s.Blocks) * int64(s.Bsize), int64((s.Blocks - s.Bavail) * 100 / s.Blocks)
}

func (c *bucketClass) record(user, view string, content []byte) {
	c.files[user][view] = sha256.Sum256(content)
	c.stored += int64(len(content))
}

// plate returns a PNG of noise. It has about 2 MB, and so does its inverse.
func (c *bucketClass) plate() []byte {
	c.t.Helper()
	img := image.NewNRGBA(image.Rect(0, 0, 832, 832))
	for i := 0; i < len(img.Pix); i += 4 {
		n := c.random.Uint32()
		copy(img.Pix[i:], []byte{byte(n), byte(n >> 8), byte(n >> 16), 255})
	}
	var out bytes.Buffer
	if err := (&png.Encoder{CompressionLevel: png.NoCompression}).Encode(&out, img); err != nil {
		c.t.Fatal(err)
	}
	return out.Bytes()
}

// footage returns 16 MB that no job reads.
func (c *bucketClass) footage() []byte {
	content := make([]byte, 16<<20)
	for i := 0; i < len(content); i += 8 {
		binary.LittleEndian.PutUint64(content[i:], c.random.Uint64())
	}
	return content
}

// tryUpload reports whether the upload was accepted. Only a lack of space may prevent that.
func (c *bucketClass) tryUpload(user, name string, content []byte) bool {
	c.t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	part, err := form.CreateFormFile("image", name)
	if err == nil {
		_, err = part.Write(content)
	}
	if err != nil || form.Close() != nil {
		c.t.Fatal(err)
	}
	code, _, answer, err := c.server.Client(user).Do("POST", "/upload/image", body.Bytes(), "Content-Type", form.FormDataContentType(), "Expect", "100-continue")
	// The server closes the connection when it refuses a body that is already being sent.
	if code == http.StatusInsufficientStorage || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return false
	}
	if err != nil || code != http.StatusOK {
		c.t.Fatalf("upload of %s: %d %s, %v", name, code, answer, err)
	}
	c.record(user, "/view?type=input&filename="+name, content)
	return true
}

// upload waits for space, because this class uploads faster than any bucket could take the files.
func (c *bucketClass) upload(user, name string, content []byte) {
	c.t.Helper()
	if !c.tryUpload(user, name, content) {
		c.delayedUploads++
		e2e.Until(c.t, 3*time.Minute, name+" is accepted", func() bool { return c.tryUpload(user, name, content) })
	}
}

// queue fails the test if the job is refused.
func (c *bucketClass) queue(user string, graph e2e.Graph) string {
	c.t.Helper()
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	c.server.Client(user).JSON(c.t, "POST", "/prompt", map[string]any{"prompt": graph}, &accepted)
	c.jobs = append(c.jobs, accepted.ID)
	return accepted.ID
}

func (c *bucketClass) queueInvert(user, plate string) string {
	c.t.Helper()
	return c.queue(user, e2e.Graph{
		"1": {Class: "LoadImage", Inputs: map[string]any{"image": plate}},
		"2": {Class: "ImageInvert", Inputs: map[string]any{"image": e2e.Link("1", 0)}},
		"9": {Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link("2", 0), "filename_prefix": fmt.Sprint("take", len(c.jobs))}},
	})
}

// collect waits for a job to succeed, and records and returns its result.
func (c *bucketClass) collect(user, job string) []byte {
	c.t.Helper()
	client := c.server.Client(user)
	var history map[string]e2e.Entry
	e2e.Until(c.t, 5*time.Minute, "job "+job+" has ended", func() bool {
		client.JSON(c.t, "GET", "/history/"+job, nil, &history)
		return len(history) > 0
	})
	if history[job].Status.Str != "success" {
		c.t.Fatalf("job %s ended with %+v", job, history[job].Status)
	}
	result := client.Fetch(c.t, history[job], "9")
	c.record(user, history[job].Outputs["9"]["images"][0].Path(), result)
	return result
}

// fill uploads footage and renders plates until the class has stored a number of disks' worth. Every
// fifth job uses an early plate. interrupt runs while each job is in the queue.
func (c *bucketClass) fill(disks float64, interrupt func()) {
	c.t.Helper()
	for size, _ := c.diskUse(); float64(c.stored) < disks*float64(size); {
		round := len(c.jobs)
		user, plate := bucketClassUsers[round%2], fmt.Sprintf("plate%d.png", round)
		c.upload(user, plate, c.plate())
		c.upload(user, fmt.Sprintf("footage%d.mov", round), c.footage())
		if early := fmt.Sprintf("plate%d.png", round/10*2+round%2); round%5 == 4 && c.files[user]["/view?type=input&filename="+early] != [sha256.Size]byte{} {
			plate = early
		}
		job := c.queueInvert(user, plate)
		interrupt()
		c.collect(user, job)
	}
}

// onDisk reports whether the server's disk has a file with this checksum.
func (c *bucketClass) onDisk(sum [sha256.Size]byte) bool {
	name := fmt.Sprintf("%x", sum)
	_, err := os.Stat(filepath.Join(c.disk, "blobs", "blobs", name[:2], name))
	return err == nil
}

// offloaded returns the address of one of the first user's plates that is not on the disk.
func (c *bucketClass) offloaded() string {
	c.t.Helper()
	for _, view := range slices.Sorted(maps.Keys(c.files["user001"])) {
		if strings.HasPrefix(view, "/view?type=input&filename=plate") && !c.onDisk(c.files["user001"][view]) {
			return view
		}
	}
	c.t.Fatal("every file is still on the disk")
	return ""
}

// verify reads every file, on its own and in its owner's export, and returns their number.
func (c *bucketClass) verify() (count int) {
	c.t.Helper()
	for user, files := range c.files {
		exported := c.exportedChecksums(user)
		for view, want := range files {
			code, _, content, err := c.server.Client(user).Do("GET", view, nil)
			if err != nil || code != http.StatusOK || sha256.Sum256(content) != want {
				c.t.Errorf("%s of %s: status %d, %d bytes, %v", view, user, code, len(content), err)
			}
			if !exported[want] {
				c.t.Errorf("the export of %s lacks %s", user, view)
			}
		}
		count += len(files)
	}
	client, view := c.server.Client("user001"), c.offloaded()
	_, _, whole, _ := client.Do("GET", view, nil)
	code, _, part, err := client.Do("GET", view, nil, "Range", "bytes=1000000-1099999")
	if err != nil || code != http.StatusPartialContent || len(whole) < 1100000 || !bytes.Equal(part, whole[1000000:1100000]) {
		c.t.Errorf("seeking in %s: status %d, %d bytes, %v", view, code, len(part), err)
	}
	return count
}

func (c *bucketClass) exportedChecksums(user string) map[[sha256.Size]byte]bool {
	c.t.Helper()
	client, dir := c.server.Client(user), c.t.TempDir()
	shell(c.t, dir, fmt.Sprintf("curl --silent --show-error --fail --noproxy '*' -u %s:%s -o export.zip %s/workshop/takes/home.zip", client.User, client.Pass, client.Base))
	archive, err := zip.OpenReader(filepath.Join(dir, "export.zip"))
	if err != nil {
		c.t.Fatal(err)
	}
	defer func() {
		if err := errors.Join(archive.Close(), os.RemoveAll(dir)); err != nil {
			c.t.Error(err)
		}
	}()
	sums := map[[sha256.Size]byte]bool{}
	for _, file := range archive.File {
		sum := sha256.New()
		r, err := file.Open()
		if err == nil {
			_, err = io.Copy(sum, r)
		}
		if err != nil {
			c.t.Fatalf("%s in the export of %s: %v", file.Name, user, err)
		}
		sums[[sha256.Size]byte(sum.Sum(nil))] = true
	}
	return sums
}

// renders counts the prompts that sketch has received.
func (c *bucketClass) renders() int { return strings.Count(c.gpu.Output(), "got prompt") }

// killWhileDropping kills and restarts the server, if its disk is full enough for it to be moving files.
func (c *bucketClass) killWhileDropping() {
	c.t.Helper()
	if _, percent := c.diskUse(); percent < 73 || c.kills > 0 && c.random.IntN(5) > 0 {
		return
	}
	time.Sleep(time.Duration(c.random.IntN(400)) * time.Millisecond)
	c.server.Kill()
	c.kills++
	c.server.Launch(c.t)
	c.server.Ready(c.t, 3*time.Minute)
}

// outage uploads while the bucket is unreachable until uploads give way. Jobs must still be accepted then.
func (c *bucketClass) outage() {
	c.t.Helper()
	c.keeping.server.Kill()
	view := c.offloaded()
	code, header, answer, err := c.server.Client("user001").Do("GET", view, nil)
	if err != nil || code != http.StatusServiceUnavailable || header.Get("Retry-After") == "" || !strings.Contains(string(answer), "bucket") {
		c.t.Errorf("%s without the bucket: %d %.300s, %v", view, code, answer, err)
	}
	for i := 0; c.tryUpload("user001", fmt.Sprintf("outage%d.mov", i), c.footage()); i++ {
		if i == 100 {
			c.t.Fatal("the disk took more than its size")
		}
	}
	c.collect("user002", c.queue("user002", e2e.Inverted(0x336699, 64, "outage")))
	waiting := c.queueInvert("user001", view[strings.LastIndex(view, "=")+1:])
	c.keeping.server.Run()
	c.collect("user001", waiting)
}

// restoreToBlankServer replaces the server with one that has only the recovery kit and an empty disk.
func (c *bucketClass) restoreToBlankServer() {
	c.t.Helper()
	does(c.t, c.server, "--timeout=10m", "backup", "run")
	does(c.t, c.server, "--timeout=10m", "backup", "drill", "--env-file="+c.kit)
	c.server.Kill()
	c.gpu.Kill()
	c.disk = serverDisk(c.t)
	if out, err := command(c.t, "backup", "restore", "--env-file="+c.kit, "--state-dir="+c.disk).CombinedOutput(); err != nil {
		c.t.Fatalf("restore: %v\n%s", err, out)
	}
	c.startServer(e2e.Hall(c.t))
}

// The class stores five times its disk in `make drill`, and 1.5 times in the short form. It keeps two
// cores busy, so it does not run beside other tests.
func TestOffloadedFilesSurviveKillsAnOutageAndARestore(t *testing.T) {
	c := startBucketClass(t, "--comfyui-url=sketch")
	before := c.renders()
	disks := float64(sized(50, 15)) / 10
	c.fill(max(1, disks/2), c.killWhileDropping)
	c.outage()
	c.fill(disks, c.killWhileDropping)
	e2e.Until(t, time.Minute, "the log shows every render", func() bool { return c.renders()-before >= len(c.jobs) })
	if renders := c.renders() - before; renders != len(c.jobs) {
		t.Errorf("%d jobs took %d renders", len(c.jobs), renders)
	}
	if c.kills == 0 {
		t.Error("the server was never killed")
	}
	files := c.verify()
	c.restoreToBlankServer()
	fmt.Printf("bucket_faults stored_mb=%d files=%d jobs=%d delayed_uploads=%d kills=%d restored=%d\n", c.stored>>20, files, len(c.jobs), c.delayedUploads, c.kills, c.verify())
}
