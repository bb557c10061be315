package classroom

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/handouts"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/dustin/go-humanize"
)

type handout struct {
	File string         `arg:"" help:"Workflow as ComfyUI saves it, or a PNG that ComfyUI made with it. Files that it loads are taken from your own ComfyUI."`
	Name string         `placeholder:"NAME" help:"How people find it. Default: the file's name."`
	Note string         `placeholder:"TEXT" help:"A sentence that comes with it."`
	To   []cluster.User `placeholder:"NAME,..." help:"To whom. Without it: to everybody, also who comes later."`
}

// Run hands it out.
func (h *handout) Run(ctx context.Context, a Agent) error {
	file, ending := filepath.Base(h.File), filepath.Ext(h.File)
	ask := handouts.Request{Name: cmp.Or(h.Name, strings.TrimSuffix(file, ending)), Note: h.Note, Users: h.To}
	var err error
	if strings.EqualFold(ending, ".png") {
		ask.Picture, err = read(h.File, handouts.PictureHead)
	} else {
		ask.Workflow, err = readWorkflow(h.File)
	}
	if err != nil {
		return fmt.Errorf("the workflow cannot be read: %w", err)
	}
	var given handouts.Given
	if err := a.Post(ctx, "/api/handout", ask, &given); err != nil {
		return err
	}
	lacks := ""
	if len(given.Missing) > 0 {
		lacks = "\nit loads " + strings.Join(given.Missing, ", ") + ", which your own ComfyUI does not have: upload that there and hand the workflow out again"
	}
	if len(given.Problems) > 0 {
		lacks += "\nit opens with values in the wrong fields: " + given.Problems[0] + ". Correct that node's fields in ComfyUI and hand the workflow out again"
	}
	return a.Told(given, "handout %d: %s%s", given.Number, ask.Name, lacks)
}

// readWorkflow accepts the same text encodings as the templates folder.
func readWorkflow(path string) (json.RawMessage, error) {
	raw, err := read(path, handouts.MaxRequest+1)
	if err != nil {
		return nil, err
	}
	if len(raw) > handouts.MaxRequest {
		return nil, fmt.Errorf("%s is over %d MB. Upload images instead of pasting them into nodes", path, handouts.MaxRequest>>20)
	}
	text, err := written.Text(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", path, cluster.MessageOf(err))
	}
	workflow := json.RawMessage(text)
	if !json.Valid(workflow) {
		return nil, fmt.Errorf("%s is not valid JSON. Export the workflow from ComfyUI again", path)
	}
	return workflow, nil
}

// read is the beginning of a file.
func read(path string, most int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, most))
}

type list struct{}

// Run lists what is handed out, the newest first.
func (*list) Run(a Agent, v status.View) error {
	return a.Show(v.Classroom, func(w io.Writer) {
		fmt.Fprintln(w, "NUMBER\tNAME\tSTEP\tTO\tOPENED\tFILES\tSENT\tNOTE")
		for _, h := range v.Classroom.Handouts {
			step, to, people := "-", "everybody", cmp.Or(len(h.To), len(v.People))
			if h.Step > 0 {
				step = strconv.FormatInt(h.Step, 10)
			}
			if len(h.To) == 1 {
				to = string(h.To[0])
			} else if len(h.To) > 1 {
				to = fmt.Sprintf("%d people", people)
			}
			fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%d of %d\t%d\t%s\t%s\n", h.Number, h.Name, step, to, len(h.Opened), people, h.Files, humanize.Time(time.UnixMilli(h.At)), h.Note)
		}
		if l := v.Classroom.Lesson; l != nil {
			fmt.Fprintf(w, "\nThe lesson %s goes on: each run of your own ComfyUI is its next step.\n", l.Name)
		}
	})
}

type recall struct {
	Number []int64 `arg:"" help:"Their numbers: see comfyume-agent class handouts."`
}

// Run takes them back.
func (r *recall) Run(ctx context.Context, a Agent) error {
	for _, n := range r.Number {
		if err := a.Act(ctx, status.Action{Verb: status.RecallHandout, N: n}); err != nil {
			return err
		}
		if err := a.Told(map[string]int64{"recalled": n}, "handout %d is taken back", n); err != nil {
			return err
		}
	}
	return nil
}

type lesson struct {
	Name string `arg:"" optional:"" help:"What it is called."`
	End  bool   `help:"End it. Its steps stay."`
}

// Validate asks for one of both.
func (l *lesson) Validate() error {
	if (l.Name == "") != l.End {
		return errors.New("give the lesson's name, or --end")
	}
	return nil
}

// Run begins it, or ends the one that goes on.
func (l *lesson) Run(ctx context.Context, a Agent) error {
	if err := a.Act(ctx, status.Action{Verb: status.SetLesson, Text: l.Name}); err != nil {
		return err
	}
	said := "the lesson %shas ended; its steps stay"
	if !l.End {
		said = "the lesson %s has begun: each run of your own ComfyUI is its next step"
	}
	return a.Told(map[string]string{"lesson": l.Name}, said, l.Name)
}
