package config

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// reservedNames are first segments of the gateway's own paths: a person of such a
// name would hide that page from everybody, because /NAME/ is their ComfyUI.
func reservedNames() []string {
	return []string{
		"admin", "api", "assets", "customnode", "default_workflow", "docs", "embeddings", "experiment", "extensions", "externalmodel", "favicon.ico", "features", "fonts", "free",
		"global_subgraphs", "health", "healthz", "history", "i18n", "index.html", "internal", "interrupt", "jobs", "login", "logout", "look", "manager", "metrics", "models",
		"node_replacements", "object_info", "prompt", "queue", "robots.txt", "s", "scripts", "settings", "snapshot", "system_stats", "templates", "upload", "user.css",
		"userdata", "users", "v2", "view", "view_metadata", "workflow_templates", "workshop", "ws",
	}
}

// OwnName is the person as whom the instructor works in a ComfyUI of their own; instructor
// is the name that opens the dashboard, which is no person's.
func OwnName(instructor cluster.User) cluster.User {
	if instructor == "instructor" {
		return "teacher"
	}
	return "instructor"
}

// CheckName refuses names that cannot be a participant's.
func CheckName(u, instructor cluster.User) error {
	switch {
	case !u.Valid():
		return cluster.Errorf(cluster.Invalid, "%q is not a valid username: use up to 64 letters, digits, '-', '_' or '.', starting with a letter or digit", u)
	case u == instructor:
		return cluster.Errorf(cluster.Invalid, "%s is already the instructor's username: choose another username for the participant, or change ADMIN_USERNAME", u)
	case slices.Contains(reservedNames(), string(u)):
		return cluster.Errorf(cluster.Invalid, "%q is not a valid username: it is reserved for a ComfyuME page", u)
	}
	return nil
}
