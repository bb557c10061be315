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
	File string         `arg:"" completion-predictor:"file" help:"A workflow saved from ComfyUI, or a PNG with an embedded workflow. Its input files are copied from your own workspace, with any API keys that they contain."`
	Name string         `placeholder:"NAME" help:"Name shown to participants. Default: the file name."`
	Note string         `placeholder:"TEXT" help:"A short note shown with the handout."`
	To   []cluster.User `placeholder:"NAME" help:"Usernames of the recipients. Default: everyone, including participants added later."`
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
		return fmt.Errorf("cannot read the workflow: %w", err)
	}
	var given handouts.Given
	if err := a.Post(ctx, "/api/handout", ask, &given); err != nil {
		return err
	}
	lacks := ""
	if len(given.Missing) > 0 {
		lacks = "\nThe workflow uses files that are missing from your workspace: " + strings.Join(given.Missing, ", ") + ". Upload them in ComfyUI, then resend the handout"
	}
	if len(given.Problems) > 0 {
		lacks += "\nThe workflow will open with values in the wrong fields: " + given.Problems[0] + ". Correct that node's fields in ComfyUI, then resend the handout"
	}
	if len(given.PrivateModels) > 0 {
		lacks += "\nParticipants can't run the workflow until you share these personal models with everyone: " + strings.Join(given.PrivateModels, ", ")
	}
	if given.KeysRemoved {
		lacks += "\nAPI keys were removed from the workflow. Participants need their own to run it"
	}
	return a.Told(given, "sent handout %d: %s%s", given.Number, ask.Name, lacks)
}

// readWorkflow accepts the same text encodings as the templates folder.
func readWorkflow(path string) (json.RawMessage, error) {
	raw, err := read(path, handouts.MaxRequest+1)
	if err != nil {
		return nil, err
	}
	if len(raw) > handouts.MaxRequest {
		return nil, fmt.Errorf("%s is over %d MB. If it contains embedded images, upload them as files instead", path, handouts.MaxRequest>>20)
	}
	workflow, err := written.JSON(raw)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", path, cluster.MessageOf(err))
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
			step, to, people := "-", "everyone", cmp.Or(len(h.To), len(v.People))
			if h.Step > 0 {
				step = strconv.FormatInt(h.Step, 10)
			}
			if len(h.To) == 1 {
				to = string(h.To[0])
			} else if len(h.To) > 1 {
				to = fmt.Sprintf("%d participants", people)
			}
			fmt.Fprintf(w, "%d\t%s\t%s\t%s\t%d of %d\t%d\t%s\t%s\n", h.Number, h.Name, step, to, len(h.Opened), people, h.Files, humanize.Time(time.UnixMilli(h.At)), h.Note)
		}
		if l := v.Classroom.Lesson; l != nil {
			fmt.Fprintf(w, "\nLesson %s is in progress: each workflow you run is handed out as the next step.\n", l.Name)
		}
	})
}

type recall struct {
	Number []int64 `arg:"" help:"Handout numbers from 'class handouts'."`
}

// Run takes them back.
func (r *recall) Run(ctx context.Context, a Agent) error {
	for _, n := range r.Number {
		if err := a.Act(ctx, status.Action{Verb: status.RecallHandout, N: n}); err != nil {
			return err
		}
		if err := a.Told(map[string]int64{"recalled": n}, "retracted handout %d", n); err != nil {
			return err
		}
	}
	return nil
}

type lesson struct {
	Name string `arg:"" optional:"" help:"Lesson name."`
	End  bool   `help:"End the lesson. Its steps remain available."`
}

// Validate asks for one of both.
func (l *lesson) Validate() error {
	if (l.Name == "") != l.End {
		return errors.New("specify either a lesson name or --end")
	}
	return nil
}

// Run begins it, or ends the one that goes on.
func (l *lesson) Run(ctx context.Context, a Agent) error {
	if err := a.Act(ctx, status.Action{Verb: status.SetLesson, Text: l.Name}); err != nil {
		return err
	}
	said := "the lesson %shas ended; its steps remain available"
	if !l.End {
		said = "started lesson %s: each workflow you run is handed out as the next step"
	}
	return a.Told(map[string]string{"lesson": l.Name}, said, l.Name)
}
