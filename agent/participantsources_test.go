package agent_test

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/state"
)

// notParticipantData lists, by reason, the sources that belong to no kind.
func notParticipantData() map[string][]string {
	refused := []string{"POST /users", "POST /api/assets", "PUT /api/etn/upload/{folder}/{file}", "POST /look/{rest...}"}
	for _, method := range []string{"POST", "PUT", "PATCH", "DELETE"} {
		refused = append(refused, method+" /api/assets/{rest...}")
	}
	for _, manager := range []string{"manager", "v2/manager", "v2/customnode", "v2/snapshot", "customnode", "snapshot", "externalmodel"} {
		refused = append(refused, "POST /"+manager+"/{rest...}")
	}
	return map[string][]string{
		"refused":              refused,
		"accepted and ignored": {"POST /free", "POST /workshop/probe/", "PATCH /internal/logs/subscribe", "POST /api/etn/workflow/{act}"},
		"not stored":           {"cluster.Change.Users", "POST /workshop/repair"},
		"the staff's": {
			"POST /admin/{rest...}", "POST /workshop/capture", "POST /workshop/capture/next",
			"people.PutAssistant", "people.RemoveAssistant", "people.Assistant.Name",
			"course.End", "course.Ending.Staff", "operations.SetRehearsal", "operations.SetRentCheck",
		},
		"the events themselves": {
			"sharing.Recover", "people.Remove", "files.Clear", "jobs.Clear", "state.FreeSpace", "course.Archive", "course.Restore", "course.RestorePart", "course.Report",
			"course.Participant.User", "course.Restoration.User", "course.Restoration.As",
		},
	}
}

func TestEveryKindOfParticipantDataIsListed(t *testing.T) {
	t.Parallel()
	found := dataSources(t)
	listed := notParticipantData()
	for _, kind := range participantData() {
		listed[kind.name] = kind.sources
	}
	for name, sources := range listed {
		for _, source := range sources {
			if !found[source] {
				t.Errorf("%s: %q does not exist, or is listed twice", name, source)
			}
			delete(found, source)
		}
	}
	for _, source := range slices.Sorted(maps.Keys(found)) {
		t.Errorf("%q may hold participant data: add it to a kind in participantData, or to notParticipantData", source)
	}
}

// dataSources finds everything that could store a participant's data: the gateway's write routes,
// the commands and table fields that have a username, the file areas and the hidden documents.
func dataSources(t *testing.T) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	for _, route := range start(t, dev(t, t.TempDir())).agent.Routes() {
		if !strings.HasPrefix(route, "GET ") && !strings.HasPrefix(route, "HEAD ") {
			found[route] = true
		}
	}
	for _, command := range state.Commands() {
		if typ := reflect.TypeOf(command).Elem(); len(usernameFields(typ, "", map[reflect.Type]bool{})) > 0 {
			found[typ.String()] = true
		}
	}
	for _, field := range usernameFields(reflect.TypeFor[state.Machine](), "", map[reflect.Type]bool{}) {
		found[field] = true
	}
	hidden, area := regexp.MustCompile("[\"'`/](\\.workshop\\b[\\w./-]*)"), regexp.MustCompile(`\sArea = "(\w+)"`)
	for _, root := range []string{"../agent", "../cluster", "../roles", "../ui"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if ext := filepath.Ext(path); err != nil || ext != ".go" && ext != ".js" || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := os.ReadFile(path)
			if code := string(text); strings.Contains(code, ".workshop") || strings.Contains(code, "Area = ") {
				for _, match := range hidden.FindAllStringSubmatch(code, -1) {
					found[match[1]] = true
				}
				for _, match := range area.FindAllStringSubmatch(code, -1) {
					found["area "+match[1]] = true
				}
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return found
}

// usernameFields names the fields within typ that hold usernames. field is the one that holds typ.
func usernameFields(typ reflect.Type, field string, seen map[reflect.Type]bool) (names []string) {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array:
		return usernameFields(typ.Elem(), field, seen)
	case reflect.Map:
		return append(usernameFields(typ.Key(), field, seen), usernameFields(typ.Elem(), field, seen)...)
	case reflect.Struct:
		if !seen[typ] {
			seen[typ] = true
			for i := range typ.NumField() {
				names = append(names, usernameFields(typ.Field(i).Type, typ.String()+"."+typ.Field(i).Name, seen)...)
			}
		}
	default:
		if typ == reflect.TypeFor[cluster.User]() {
			return []string{field}
		}
	}
	return names
}
