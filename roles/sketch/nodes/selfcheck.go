package nodes

import (
	"crypto/rand"
	"io/fs"
	"os"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/sketch/disk"
)

// NewSelfCheckLibrary returns NewLibrary's classes and those that the workspace self-check runs.
func NewSelfCheckLibrary() *Library {
	text := func(name string) input { return input{name: name, section: workflow.Required, typ: "STRING"} }
	const module = "custom_nodes.comfyume_workspace"
	return newLibrary(
		Class{Name: "ComfyumeSelfCheckLoader", module: module, inputs: []input{text("name"), text("outside")}, outputs: []string{"STRING"}, Run: selfCheckLoad},
		Class{Name: "ComfyumeSelfCheckModel", module: module, inputs: []input{text("name")}, outputs: []string{"STRING", "MODEL"}, Run: selfCheckModel},
		Class{Name: "ComfyumeSelfCheckSaver", module: module, inputs: []input{text("name"), text("text")}, outputs: []string{}, output: true, Run: selfCheckSave},
		Class{Name: "ComfyumeSelfCheckWaiter", module: module, inputs: []input{text("name"), text("ending")}, outputs: []string{}, output: true, Run: selfCheckWait},
	)
}

// selfCheckLoad ignores the input "outside", because sketch never opens a file outside its folder.
// The file is not part of the node's signature, so only a cache key separates two users' results.
func selfCheckLoad(c *Call) (Result, error) {
	content, err := fs.ReadFile(os.DirFS(c.Studio.Folders.Root), c.text("name"))
	if err != nil {
		return Result{}, Raise("FileNotFoundError", "the file cannot be read")
	}
	return Result{Outputs: []any{string(content)}}, nil
}

// selfCheckModel gives each load its own ID.
func selfCheckModel(c *Call) (Result, error) {
	return Result{Outputs: []any{c.text("name") + rand.Text(), nil}}, nil
}

// selfCheckWait saves a file and ends as it is told to. Sketch runs one node at a time, so none can outlive its job.
func selfCheckWait(c *Call) (Result, error) {
	result, err := selfCheckSave(c)
	switch c.text("ending") {
	case "failure":
		return result, Raise("RuntimeError", "the self-check's node failed as planned")
	case "late":
		<-c.Ctx.Done()
		return result, ErrInterrupted
	}
	return result, err
}

func selfCheckSave(c *Call) (Result, error) {
	name, err := c.Studio.Folders.Resolve("output", "", c.text("name"))
	if err != nil || disk.WriteFile(name, []byte(c.text("text"))) != nil {
		return Result{}, Raise("OSError", "the file cannot be saved")
	}
	return Result{}, nil
}
