package modelbucket

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/connections"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/backup"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// ConnectionName identifies the model bucket on the Connections page.
const ConnectionName = "model-bucket"

// Kind describes the connection.
func (s *Source) Kind() connections.Kind {
	return connections.Kind{
		Name: ConnectionName, Title: "Model bucket",
		Help: "Downloads models from your R2 or S3 bucket before trying their links. The bucket is only read, and GPU machines never receive its secret key. Providers other than R2 may charge for each download.",
		Fields: []connections.Field{
			{Name: "address", Label: "Address", Address: true, Placeholder: "https://ACCOUNT.r2.cloudflarestorage.com", Hint: "Copy the S3 API address from the bucket's Settings."},
			{Name: "bucket", Label: "Bucket", Optional: true, Hint: "Leave blank if the address ends with its name."},
			{Name: "prefix", Label: "Folder", Optional: true, Hint: "The folder that contains checkpoints, loras and so on, unless they are at the top level."},
			{Name: "key_id", Label: "Access key ID", Secret: true, Hint: "Create an R2 API token with Object Read only permission."},
			{Name: "secret", Label: "Secret access key", Secret: true},
		},
		Test:    s.test,
		InDoubt: func() bool { return s.Listing().Failed },
	}
}

func targetOf(v connections.Values) (backup.Target, error) {
	t, err := backup.BucketTarget(v["address"], v["bucket"], nil)
	if prefix := strings.Trim(v["prefix"], "/"); err == nil && prefix != "" {
		if endpoint, bucket := t.Address(); !strings.HasSuffix(bucket, "/"+prefix) {
			t, err = backup.BucketTarget(endpoint, bucket+"/"+prefix, nil)
		}
	}
	return t.With(backup.Keys{ID: v["key_id"], Secret: v["secret"]}), err
}

func (s *Source) test(ctx context.Context, v connections.Values) (result connections.Result, err error) {
	target, err := targetOf(v)
	if err != nil {
		return result, err
	}
	defer s.outdated.Store(true)
	l, err := list(ctx, v)
	if err != nil {
		result.Rejected, result.Detail = cluster.CodeOf(err) == cluster.Forbidden, cluster.MessageOf(err)
		return result, cluster.Errorf(cluster.Unavailable, "%s", backup.Summarize(err, target))
	}
	address, location := l.client.Target.Address()
	bucket, prefix, _ := strings.Cut(location, "/")
	var total int64
	recognised := false
	for id, size := range l.Files {
		total += size
		recognised = recognised || isModelType(id.Folder)
	}
	if !recognised {
		return result, explainNoModels(prefix, l.client.Files)
	}
	result.Values = connections.Values{"address": address, "bucket": bucket}
	if prefix != "" {
		result.Values["prefix"] = prefix
	}
	result.Message = fmt.Sprintf("Found %s (%s).", english.Plural(len(l.Files), "model", ""), humanize.Bytes(uint64(total)))
	return result, nil
}

func isModelType(folder string) bool {
	return slices.Contains(workflow.ModelKinds(), workflow.ModelKind(folder))
}

// explainNoModels suggests a deeper folder, if one has models.
func explainNoModels(prefix string, files map[string]int64) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		parts := strings.Split(name, "/")
		if i := slices.IndexFunc(parts, isModelType); i > 0 && workflow.IsModel(name) && !slices.Contains(parts[:i], workflow.V1UserModels) {
			return cluster.Errorf(cluster.Invalid, "The models are in another folder. Enter %s under Folder.", cluster.Plain(path.Join(prefix, path.Join(parts[:i]...)), 200))
		}
	}
	return cluster.Errorf(cluster.Invalid, "No models were found there. Check the bucket and folder. Models must be plain files with names like checkpoints/NAME.safetensors.")
}
