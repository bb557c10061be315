package manual

import (
	"path"
	"strings"
)

// Each line of these tables has a page with an optional heading, then the names that open it. A name
// may have wildcards, and the first match wins.
const (
	// participantTopics are for the participants' pages, and for the anchors of earlier releases' Help.
	participantTopics = `participant#from-a-prompt-to-a-finished-cut film first
		participant#work-in-comfyui comfyui saved apps
		participant#if-something-goes-wrong red
		participant#use-your-own-footage uploads files
		participant#who-can-see-your-work access privacy
		participant#wait-for-your-turn waiting
		cut cut
		sharing shared
		programs programs`

	// staffTopics are for the dashboard's pages, then for the codes in cluster/condition.
	staffTopics = `running-a-course class checklist
		queue queue
		before-class#add-participants people people-todo empty-class
		plan plan
		during-class#screen-films-on-the-projector screening
		templates templates templates-* no-templates template-unreadable template-on-some-gpus
		machines machines
		monitoring#check-connections connections token-rejected connection-*
		disk storage
		monitoring activity
		courses#archive-a-course archive-* work-archived
		courses#end-a-course course-overdue course-ended
		courses#set-up-a-course course-todo days-outside-course
		before-class#set-the-time-zone time-zone-todo days-in-other-zone
		before-class#rehearse rehearsal-* dry-run-*
		monitoring#send-notifications notifications-*
		backup#set-up-backups *backup* restore-*
		backup#when-the-bucket-holds-the-only-copy offloaded-files-unreadable
		sign-in#use-a-reverse-proxy proxy-*
		sign-in#set-up-tls certificate-* no-https no-redirect domain-unresolved address-*
		plan#set-a-budget budget-* renting-unaffordable
		plan#stop-the-bill billed-* deployments-after-course rental-not-deleted rental-still-billed
		plan#track-costs cost-uncounted containers-unpriced
		plan#plan-the-course timetable-todo class-* between-classes *-than-planned maximum-below-timetable
		queue#choose-a-class-mode instructor-only
		queue#overnight-renders overnight-unscheduled
		queue#set-limits gpu-time-reached
		disk#set-storage-quotas storage-quota-reached
		disk#free-up-space storage-* disk-* queue-held read-only-disk-full gpu-disk-full
		models#download-gated-models *model-token-* *model-access-unchecked *model-licence-needed jobs-need-model-access
		models#resolve-a-name-conflict *model-conflict
		models#participants-models model-requested
		models#use-the-models-that-you-already-have models-*
		models#install-a-model *model-* partial-downloads template-models-* jobs-need-model
		packs#allow-a-packs-browser-scripts scripts-* template-scripts-blocked
		packs#install-a-node-pack packs-requested template-nodes-missing jobs-need-node
		packs#when-a-pack-fails pack-disabled packs-not-installed
		templates#prepare-a-template-with-node-packs template-not-prepared
		paid-services paid-* jobs-need-gpu jobs-need-safe-comfyui
		renting#connect-your-account verda-*
		renting#use-containers container* wake-*
		renting#when-gpus-sell-out-or-stop-responding renting-sold-out no-stock-for-class no-on-demand-fallback rental-not-responding rental-replaced last-gpu-lost
		renting#what-is-deleted instance-*
		renting rent* gpu-on-demand *-starting
		gpu#use-a-shared-volume volume-*
		gpu#update-comfyui comfyui-fallback comfyui-untested libraries-differ
		gpu#posters-and-proxies ffmpeg-missing
		gpu#add-a-gpu-machine gpu-todo no-gpu no-gpu-yet
		security#comfyui-isolation isolation-* *-unisolated runs-as-agent key-exposed shared-*
		troubleshooting#jobs-dont-start *-paused jobs-need-* jobs-on-hold
		troubleshooting#a-job-fails-or-gives-an-unexpected-result job-failed more-jobs-failed
		troubleshooting#look-up-a-participants-error request-refused
		troubleshooting#a-gpu-machine-isnt-working gpu-machine-offline gpu-missing gpu-overdue gpu-out-of-service driver-* comfyui-* setup-failed
		gpu-details#the-gpu-check gpu-check-* fast-kernels-off
		gpu-details#memory-limit out-of-ram
		server-edge-cases#lost-files files-lost
		server-edge-cases#doctor-and-health-checks check-* service-*
		troubleshooting#participants-cant-sign-in-or-work no-gateway not-serving port-in-use sign-in-unavailable
		troubleshooting#report-a-bug unknown-fault background-task-failing
		machines#remove-a-machine machine-leaving
		machines#tailscale tailscale-* relayed not-joined
		upgrade upgrade-* newer-version mixed-versions server-outdated films-locked
		workshop#add-a-standby standby-* spare-address-failing
		workshop#what-works-during-an-outage server-offline read-only cannot-save not-synced
		recovery#continue-on-the-standby on-standby
		recovery#hand-the-class-back server-back
		recovery#if-a-lost-server-returns superseded other-copy
		recovery#recover-missing-work work-to-salvage log-was-missing`
)

// mergedPages has the section that replaces each page of an earlier release.
var mergedPages = map[string]string{
	"after-class":       "plan#stop-the-bill",
	"archives":          "courses#course-archives",
	"connections":       "monitoring#check-connections",
	"overnight-renders": "queue#overnight-renders",
	"own-comfyui":       "gpu#use-your-own-comfyui",
	"results":           "participant-details#files-that-a-job-saves",
}

// sectionFor returns "TOPIC" or "TOPIC#HEADING" for a name, or, if it has no section, its words to search for.
func sectionFor(name string, staff bool) string {
	table := participantTopics
	if staff {
		table = staffTopics
	}
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		for _, pattern := range fields[1:] {
			if matches, _ := path.Match(pattern, name); matches {
				return fields[0]
			}
		}
	}
	return strings.ReplaceAll(name, "-", " ")
}
