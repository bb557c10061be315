package submit

import (
	"regexp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/staging"
)

// A job's list of inputs must fit into one log entry beside its workflow.
const (
	maxInputs     = 4000
	maxInputBytes = 700 << 10
	inputOverhead = 90 // an input's encoded size without its names
)

// inputsOf collects the user's files that a job needs on its worker.
func (s *Service) inputsOf(user cluster.User, w checked) ([]jobs.Input, error) {
	list := &inputList{values: map[string]bool{}, places: map[files.Place]bool{}}
	if err := s.addExactNames(list, user, w); err != nil {
		return nil, err
	}
	if w.info != nil && !w.doc.Workspaces { // no known GPU could use more
		return list.inputs, nil
	}
	selected, err := staging.Select(staging.Job{
		Graph: w.graph, Info: w.info, Lists: w.doc.FileLists, Outputs: w.outputs, Files: s.Media.All(user),
		Models: slices.DeleteFunc(w.graph.Models(), func(name string) bool { return !s.Known.IsResult(user, name) }),
	})
	if err != nil {
		return nil, err
	}
	for _, f := range selected.Named {
		list.addFile(f, f.Place.Name)
	}
	if list.tooLong() {
		return nil, cluster.Errorf(cluster.TooLarge, "This workflow uses %d files, which is too many for one job. Use fewer folders, or folders with fewer files.", len(list.inputs))
	}
	named := len(list.inputs)
	for _, f := range selected.Inferred {
		if !s.Media.IsLost(f.Ref) {
			list.addFile(f, "")
		}
	}
	if list.tooLong() {
		return list.inputs[:named], nil
	}
	return list.inputs, nil
}

// addExactNames adds what every worker needs, with or without workspaces: each string that is, after
// its " [type]", a file of the user's, and the contents of folders that nodes choose from a list.
func (s *Service) addExactNames(list *inputList, user cluster.User, w checked) error {
	return w.graph.Strings(func(n *workflow.Node, input, value string) (string, error) {
		if value == "" || len(value) > 1500 {
			return value, nil
		}
		if class, _ := w.info.Class(n.ClassType); class.Takes(n.ClassType, input) == workflow.Folder {
			set := s.Media.Folder(user, value)
			if len(set) > staging.MaxFiles {
				return "", staging.FolderTooLarge(value, len(set))
			}
			for _, f := range set {
				list.add(f.Place.Path(), f.Place.Name, f)
			}
		}
		if n.ClassType == comfy.LoadHeld && !list.values[value] {
			f, ok := s.Media.Held(user, value)
			if !ok {
				return "", cluster.Errorf(cluster.Invalid, "An input image for this job is no longer available. Upload it again.")
			}
			list.add(value, f.Place.Name, f)
		}
		if f, ok := s.Media.UserFile(user, value); ok {
			list.add(value, f.Place.Name, f)
		}
		return value, nil
	})
}

// annotatedFile matches what Record Audio, Load 3D and similar nodes send. Their definitions don't declare a file.
var annotatedFile = regexp.MustCompile(`^[^\n]+\.\w{2,5} \[(temp|input)\]$`)

// missingSource returns the name of such a file that a job needs and its user doesn't have, or "".
func missingSource(g *workflow.Graph, outputs []string, owns func(string) bool) (name string) {
	used := g.Usage(outputs...).Nodes
	_ = g.Strings(func(n *workflow.Node, _, value string) (string, error) { // It fails only if this function does.
		if used[n.ID] && annotatedFile.MatchString(value) && !owns(value) && !private.Named(value) { // validation.Trespasses refuses those.
			name = files.PlaceOfValue(value).Name
		}
		return value, nil
	})
	return name
}

// inputList builds a job's inputs without duplicates.
type inputList struct {
	inputs []jobs.Input
	values map[string]bool
	places map[files.Place]bool
	bytes  int
}

func (l *inputList) add(value, name string, f files.File) {
	if l.values[value] {
		return
	}
	l.values[value], l.places[f.Place] = true, true
	l.inputs = append(l.inputs, jobs.Input{Value: value, Name: name, Ref: f.Ref, Size: f.Size})
	l.bytes += len(value) + len(name) + inputOverhead
}

// addFile adds a file under its canonical value, unless it is already there under another.
func (l *inputList) addFile(f files.File, name string) {
	if l.places[f.Place] {
		return
	}
	value := f.Place.Path()
	if _, annotation := workflow.SplitAnnotation(value); f.Place.Area != files.Input || annotation != "" {
		value += " [" + string(f.Place.Area) + "]"
	}
	l.add(value, name, f)
}

func (l *inputList) tooLong() bool { return len(l.inputs) > maxInputs || l.bytes > maxInputBytes }
