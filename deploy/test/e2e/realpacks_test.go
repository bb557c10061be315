//go:build real

package e2e_test

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Each job runs in a plain ComfyUI and through the gateway, and must deliver the same results.
func TestRealPacks(t *testing.T) {
	fixture := e2e.NewRealPacks(t)
	plain := fixture.LaunchPlain(t)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{})
	plain.Wait(t)
	user, decoder := workshop.Client("user001"), startDecoder(t)

	inputs := packInputs(t)
	uploadInputs(t, plain.Client, inputs)
	uploadInputs(t, user, inputs)
	write(t, plain.Dir, map[string]string{"models/loras/actor.safetensors": string(tintLoRA(t, 0))})
	uploadOwnModel(t, user, "loras", "actor.safetensors", tintLoRA(t, 0))

	direct := packSide{client: plain.Client, decoder: decoder, dir: plain.Dir}
	product := packSide{client: user, decoder: decoder}
	// compare returns how many jobs ran, and how many of them gave equal results.
	compare := func(directJobs, productJobs []packJob) (ran, equal int) {
		for i, job := range directJobs {
			t.Run(job.name, func(t *testing.T) {
				ran++
				want := direct.run(t, job)
				if len(want.files) != job.files || !regexp.MustCompile(job.want).MatchString(want.String()) {
					t.Fatalf("the plain ComfyUI should save %d files and match %q, but delivered:\n%s", job.files, job.want, want)
				}
				maps.Copy(want.files, job.backups)
				got := product.run(t, productJobs[i])
				if !got.covers(want) {
					t.Fatalf("the workshop delivered:\n%s\nthe plain ComfyUI delivered:\n%s", got, want)
				}
				equal++
			})
		}
		return ran, equal
	}
	// A workspace has the uploads at its top as well as in input.
	ran, equal := compare(packJobs("input/"), packJobs(""))
	followUps, equalFollowUps := compare(followUpPackJobs(), followUpPackJobs())

	var audit leakAudit
	t.Run("private LoRA", func(t *testing.T) { checkPrivateLoRA(t, &audit, workshop, decoder) })
	t.Run("shared folders", func(t *testing.T) { checkSharedFolders(t, &audit, workshop) })
	fmt.Printf("packs jobs=%d equal_to_plain=%d follow_ups=%d follow_ups_equal=%d leak_checks=%d leaks=%d\n", ran, equal, followUps, equalFollowUps, audit.checks, audit.leaks)
}

// packInputs returns the files that the jobs load. Every frame is different.
func packInputs(t *testing.T) map[string][]byte {
	t.Helper()
	dir := write(t, t.TempDir(), map[string]string{"notes.txt": "A wide shot", "log.txt": "Take 1"})
	shell(t, dir, `mkdir seq exr clips
		make() { ffmpeg -v error -f lavfi -i "$@"; }
		make testsrc2=s=128x64:r=8:d=3 -f lavfi -i sine=440:d=3 -pix_fmt yuv420p clip.mp4
		make testsrc=s=128x64:r=8:d=1 -pix_fmt yuv420p clips/a.mp4 -vf negate -pix_fmt yuv420p clips/b.mp4
		make testsrc=s=128x64:r=1 -frames:v 4 seq/f%04d.png -frames:v 3 -vf hflip -pix_fmt gbrpf32le exr/f%04d.exr -frames:v 1 -vf vflip plate.png
		make sine=880:d=1 tone.wav`)
	return readFolder(t, dir)
}

// readFolder returns the content of each file below dir, by its relative path.
func readFolder(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			files[name], err = os.ReadFile(filepath.Join(dir, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// packResults describes what a job delivered.
type packResults struct {
	files map[string]string // new and changed files in input and output, by path
	shown map[string]string // what the nodes display, by node, key and index
}

// covers reports whether r has exactly the files of want, and shows at least the same. The workshop
// also lists the files that no node reported.
func (r packResults) covers(want packResults) bool {
	for key, value := range want.shown {
		if r.shown[key] != value {
			return false
		}
	}
	return maps.Equal(r.files, want.files) && !strings.Contains(r.String(), "undecodable")
}

func (r packResults) String() string {
	var text strings.Builder
	for _, group := range []map[string]string{r.files, r.shown} {
		for _, key := range slices.Sorted(maps.Keys(group)) {
			fmt.Fprintf(&text, "  %s: %s\n", key, group[key])
		}
	}
	return text.String()
}

// packSide is a plain ComfyUI or a user of the workshop.
type packSide struct {
	client  *e2e.Client
	decoder *mediaDecoder
	dir     string // of the plain ComfyUI; "" for the workshop
}

func (s packSide) run(t *testing.T, job packJob) packResults {
	t.Helper()
	before := s.storedFiles(t)
	socket, clientID := openSocket(t, s.client)
	s.client.JSON(t, "POST", "/history", `{"clear": true}`, nil)
	ended := awaitSuccess(t, s.client, s.submit(t, job, clientID))
	if s.dir != "" {
		ended = s.lastPrompt(t)
	}

	results := packResults{files: map[string]string{}, shown: s.describeOutputs(t, ended)}
	after := s.storedFiles(t)
	for name, content := range after {
		if old, existed := before[name]; !existed || !bytes.Equal(old, content) {
			results.files[name] = s.decoder.describe(t, name, content)
		}
	}
	for name := range before {
		if _, kept := after[name]; !kept {
			results.files[name] = "removed"
		}
	}
	for job.event != "" {
		message, err := socket.Next(time.Minute)
		if err != nil {
			t.Fatalf("no %s message arrived at %s: %v", job.event, s.client.Base, err)
		}
		if message.Type != job.event {
			continue
		}
		if message.Binary != nil {
			results.shown["preview"] = s.decoder.describe(t, "preview.png", message.Binary[8:])
		}
		break
	}
	return results
}

func (s packSide) submit(t *testing.T, job packJob, clientID string) string {
	t.Helper()
	if !job.withWorkflow {
		return mustSubmitJob(t, s.client, job.graph, clientID)
	}
	var nodes []nodeInputs
	for id, node := range job.graph {
		nodes = append(nodes, nodeInputs{"id": id, "type": node.Class})
	}
	id, extra := newPromptID(), nodeInputs{"extra_pnginfo": nodeInputs{"workflow": nodeInputs{"nodes": nodes}}}
	s.client.JSON(t, "POST", "/prompt", map[string]any{"prompt": job.graph, "prompt_id": id, "client_id": clientID, "extra_data": extra}, nil)
	return id
}

// lastPrompt waits for the prompts that a pack has queued in a plain ComfyUI, and returns the last.
func (s packSide) lastPrompt(t *testing.T) endedJob {
	t.Helper()
	awaitEmptyQueue(t, s.client)
	var history map[string]endedJob
	s.client.JSON(t, "GET", "/history?max_items=1", nil, &history)
	return awaitSuccess(t, s.client, slices.Collect(maps.Keys(history))[0])
}

// storedFiles returns the user's inputs and outputs by path, such as output/a.png.
func (s packSide) storedFiles(t *testing.T) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	if s.dir != "" {
		for _, area := range []string{"input", "output"} {
			for name, content := range readFolder(t, filepath.Join(s.dir, area)) {
				files[area+"/"+name] = content
			}
		}
		return files
	}
	for _, file := range deliveredFiles(t, s.client) {
		files[path.Join(file.Type, file.Subfolder, file.Filename)] = viewFile(t, s.client, file.Image)
	}
	var uploads struct{ Files []struct{ Name string } }
	s.client.JSON(t, "GET", "/workshop/uploads", nil, &uploads)
	for _, file := range uploads.Files {
		files["input/"+file.Name] = viewFile(t, s.client, fileAt("input/"+file.Name))
	}
	return files
}

func (s packSide) describeOutputs(t *testing.T, job endedJob) map[string]string {
	t.Helper()
	shown := map[string]string{}
	for node, output := range job.Outputs {
		for name, value := range output {
			items, isList := value.([]any)
			if !isList {
				items = []any{value}
			}
			for i, item := range items {
				key := fmt.Sprintf("%s.%s[%d]", node, name, i)
				if fields, isFile := item.(map[string]any); isFile {
					s.describeShownFile(t, shown, key, fields)
				} else {
					shown[key] = fmt.Sprint(item)
				}
			}
		}
	}
	return shown
}

// describeShownFile adds the files that an output names: the result and, for Video Combine, the PNG
// with its workflow. It leaves out what cannot be downloaded, such as a pattern of frame names.
func (s packSide) describeShownFile(t *testing.T, shown map[string]string, key string, fields map[string]any) {
	t.Helper()
	for field, suffix := range map[string]string{"filename": "", "workflow": ".workflow"} {
		name, _ := fields[field].(string)
		if name == "" {
			continue
		}
		file := e2e.Image{Filename: name, Subfolder: fmt.Sprint(fields["subfolder"]), Type: fmt.Sprint(fields["type"])}
		content := viewFile(t, s.client, file)
		if content == nil {
			continue
		}
		location := path.Join(file.Type, file.Subfolder, name)
		if file.Type == "temp" { // These names are random.
			location = "temp"
		}
		shown[key+suffix] = location + " " + s.decoder.describe(t, name, content)
	}
	for _, field := range []string{"format", "frame_rate"} {
		if value, ok := fields[field]; ok && shown[key] != "" {
			shown[key+"."+field] = fmt.Sprint(value)
		}
	}
}

// mediaDecoder is a running testdata/packs/describe.py.
type mediaDecoder struct {
	dir     string
	paths   io.Writer
	answers *bufio.Reader
}

func startDecoder(t *testing.T) *mediaDecoder {
	t.Helper()
	cmd := exec.Command(filepath.Join(e2e.RequireComfyUI(t), ".venv/bin/python"), "testdata/packs/describe.py")
	cmd.Stderr = os.Stderr
	paths, inErr := cmd.StdinPipe()
	answers, outErr := cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr, cmd.Start()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := cmp.Or(paths.Close(), cmd.Wait()); err != nil {
			t.Error(err)
		}
	})
	return &mediaDecoder{dir: t.TempDir(), paths: paths, answers: bufio.NewReader(answers)}
}

// describe returns a file's codecs, sizes, frame counts and a digest of its decoded content.
func (d *mediaDecoder) describe(t *testing.T, name string, content []byte) string {
	t.Helper()
	file := filepath.Join(d.dir, "file"+path.Ext(name))
	if err := os.WriteFile(file, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := fmt.Fprintln(d.paths, file); err != nil {
		t.Fatal(err)
	}
	answer, err := d.answers.ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(answer)
}
