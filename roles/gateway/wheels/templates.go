package wheels

import (
	"archive/zip"
	"context"
	"fmt"
	"io"
	"regexp"
)

const templatesPackage = "comfyui-workflow-templates"

var (
	releaseNumber = regexp.MustCompile(`^\d{1,5}(\.\d{1,5}){1,3}$`)
	// workflowsPin matches the requirement in that package's core metadata, in both of its spellings.
	workflowsPin = regexp.MustCompile(`(?im)^Requires-Dist: *comfyui[-_]workflow[-_]templates[-_]json *\(?== *(\d{1,5}(\.\d{1,5}){1,3})\)?\s*$`)
)

// WorkflowsOf returns the wheel with the workflows of one release of comfyui-workflow-templates, which
// is the package that ComfyUI requires. The release is untrusted. Only its small wheel of metadata is downloaded.
func (s Source) WorkflowsOf(ctx context.Context, release string) (Wheel, error) {
	if !releaseNumber.MatchString(release) {
		return Wheel{}, fmt.Errorf("%.40q is not a version of %s", release, templatesPackage)
	}
	file, err := s.Find(ctx, Wheel{Title: "official templates", Distribution: templatesPackage, Version: release})
	if err != nil {
		return Wheel{}, err
	}
	metadata, err := readFromWheel(file, "comfyui_workflow_templates-"+release+".dist-info/METADATA")
	if err != nil {
		return Wheel{}, fmt.Errorf("read %s: %w", file, err)
	}
	pin := workflowsPin.FindSubmatch(metadata)
	if pin == nil {
		return Wheel{}, fmt.Errorf("%s %s names no package of workflows", templatesPackage, release)
	}
	wheel := TemplateWorkflows()
	if version := string(pin[1]); version != wheel.Version {
		wheel.Version, wheel.SHA256 = version, ""
	}
	return wheel, nil
}

func readFromWheel(file, name string) ([]byte, error) {
	archive, err := zip.OpenReader(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = archive.Close() }() // it is only read
	content, err := archive.Open(name)
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.LimitReader(content, maxFile))
}
