package state

import "github.com/sheafgrid/sheaf/protocol"

// reason identifies why a command was refused. Snapshots store these numbers, so add new ones only at the end.
type reason uint16

const (
	hostNotEnrolled reason = iota + 1
	bannedUntil
	nobodyToBan
	banTooLong
	banNeedsReason
	banOfOperator
	banCancelsJobs
	badBoincConsent
	noBoincAccount
	keyInUse
	emailInUse
	jobExists
	linkNotFound
	linkForgotten
	notYourJob
	noticeTooLarge
	noticeTooLong
	noticeNeedsReason
	jobStillRunning
	noSuchJob
	forgetChainInstead
	forgetExaminedInstead
	keepTooLong
	alreadyInitialised
	noSuchNode
	nodeRemoved
	nodeNameTaken
	removedNodeJoins
	nodeAlreadyJoined
	joinTokenUsed
	versionNotNext
	nodeBehind
	noSuchMirror
	tooManyMirrors
	operatorsOnly
	notFullMember
	noSuchOperator
	alreadyOperator
	tooManyOperators
	badOperatorName
	badRole
	operatorNameTaken
	operatorIsHost
	operatorBanned
	lastAdmin
	noPublisherList
	tooManyPublishers
	partnerKeyDiffers
	ownPartner
	tooManyPartners
	tooMuchLent
	noProjectToModerate
	ownerOrModeratorOnly
	noSuchNews
	noSuchLink
	tooManyLinks
	noProjectToReferee
	refereeOfOtherAccount
	hostOfOtherAccount
	refereeStatusFixed
	hostKeyIsAccount
	noAccountToList
	badTeamName
	teamNeedsName
	badProjectName
	projectNameTaken
	notListedPublisher
	ownerIsHost
	badAppName
	publishedAsOtherApp
	noProjectToPublishIn
	notYourProject
	noLongerPublisher
	noSuchScope
	notReferee
	noSuchLevel
	sampleMismatch
	sampleOutdated
	invalidRequest
	policyOutdated
	noProjectToAdmit
	guestClassAutomatic
	siteNotAccount
	siteBanned
	tooManySites
	notInitialised
	voucherUnknown
	vouchedUnknown
	vouchForSelf
	voucherIsGuest
	tooManyVouches
	noJobToContinue
	withinTooLong
	slackTooLong
	programNotPublished
	examEndsItself
	roleTooLow
	boincInUse
	otherBoincImport
	outputsTooLarge
	jobIsPublic
	tooManyReaders
	continuesPrivate
	badInvitation
	tooManyInvitations
	memberIsHost
	continuesPublished
	privateTooLong
	shareTheChain
)

// phrase identifies words that complete the text of a reason. These numbers are stored too.
type phrase uint16

const (
	noPhrase phrase = iota
	yourAccount
	thisMachine
	projectPicture
	projectText
	ofReduction
	ofExaminer
	toBan
	toRequireClient
	toServeBoinc
	toGiveNotice
	toGiveShortNotice
	toChangeMembers
	toChangePublishers
	toChangeOperators
	toChangePartners
	toNameSuccessor
	toChangeProfile
	toChangeNews
	toChangePolicy
	toAdmit
	toChangeSites
	toCancelJobs
	toMoveBoinc
	toChangeAccess
	toChangeApproved
)

const badHandleText = "name %q: want 1 to %d of a-z, 0-9 and single dashes inside, and not all"

// reasons holds the error code and text of each reason. Texts can use the verbs %s, %d and %q.
//
// Cluster versions 1 to 3 store the text itself. To reword a reason or phrase that they can produce, leave it unchanged
// here and edit coordinator/requests/wording.go.
var reasons = map[reason]struct {
	code protocol.Code
	text string
}{
	hostNotEnrolled:       {protocol.CodeUnknownKey, "host %s is not enrolled"},
	bannedUntil:           {protocol.CodeNotAllowed, "an operator has banned %s from the cluster until %s UTC. The reason: %s"},
	nobodyToBan:           {protocol.CodeNotFound, "no account and no machine has the key %s here"},
	banTooLong:            {protocol.CodeInvalid, "a ban lasts ten years at most"},
	banNeedsReason:        {protocol.CodeInvalid, "a ban needs a reason, of at most %d bytes"},
	banOfOperator:         {protocol.CodeConflict, "account %s is an operator's; an admin has to remove its key first, with sheaf operator keys remove"},
	banCancelsJobs:        {protocol.CodeConflict, "the account has running jobs, such as %s, and a ban cancels them for good; add --cancel-jobs to go on"},
	badBoincConsent:       {protocol.CodeInvalid, "an account can allow at most %d projects, and only those that it was shown"},
	noBoincAccount:        {protocol.CodeUnknownKey, "there is no such BOINC account"},
	keyInUse:              {protocol.CodeConflict, "the key %s is in use"},
	emailInUse:            {protocol.CodeConflict, "another account has this email address"},
	jobExists:             {protocol.CodeConflict, "job %s exists"},
	linkNotFound:          {protocol.CodeNotFound, "%s comes after the job %s, which is not in this cluster"},
	linkForgotten:         {protocol.CodeNotFound, "%s comes after the job %s, which is forgotten; submit that one again first"},
	notYourJob:            {protocol.CodeNotAllowed, "job %s belongs to another account"},
	noticeTooLarge:        {protocol.CodeTooLarge, "%d jobs, at most %d can be named at once"},
	noticeTooLong:         {protocol.CodeInvalid, "a notice lasts a hundred years at most"},
	noticeNeedsReason:     {protocol.CodeInvalid, "a notice needs a reason, of at most %d bytes"},
	jobStillRunning:       {protocol.CodeConflict, "job %s is still running; cancel it first"},
	noSuchJob:             {protocol.CodeNotFound, "there is no job %s"},
	forgetChainInstead:    {protocol.CodeConflict, "job %s is part of the chain %s; forget that one"},
	forgetExaminedInstead: {protocol.CodeConflict, "job %s checks results of job %s, and is forgotten with that one"},
	keepTooLong:           {protocol.CodeInvalid, "keep: at most 100y; leave it out to have the results kept as long as the cluster allows"},
	alreadyInitialised:    {protocol.CodeConflict, "the cluster is already initialised, with ID %s"},
	noSuchNode:            {protocol.CodeInvalid, "no coordinator is called %s"},
	nodeRemoved:           {protocol.CodeConflict, "node %s was removed; a new coordinator joins with an empty folder and a new --name"},
	nodeNameTaken:         {protocol.CodeConflict, "another node is or was named %s, and names are never reused; join under a new --name, adding --replace %s if that node lost its data directory"},
	removedNodeJoins:      {protocol.CodeConflict, "node %s was removed from the cluster; join with an empty directory and a new --name"},
	nodeAlreadyJoined:     {protocol.CodeConflict, "node %s has already joined; if it lost its data directory, join under a new --name with --replace %s"},
	joinTokenUsed:         {protocol.CodeConflict, "the join token was used already, by node %s; create a new token with sheaf operator token. If you do not recognize that node, remove it"},
	versionNotNext:        {protocol.CodeConflict, "the cluster cannot go from version %d to version %d"},
	nodeBehind:            {protocol.CodeConflict, "node %s supports cluster version %d, but not %d"},
	noSuchMirror:          {protocol.CodeNotFound, "there is no mirror at %s"},
	tooManyMirrors:        {protocol.CodeTooLarge, "there are %d mirrors already, which is all that can be"},
	operatorsOnly:         {protocol.CodeNotAllowed, "only the cluster's operator may %s"},
	notFullMember:         {protocol.CodeNotAllowed, "node %s is not a full member of the cluster; use the data folder of one that is"},
	noSuchOperator:        {protocol.CodeNotFound, "key %s is no operator's; sheaf operator keys lists them"},
	alreadyOperator:       {protocol.CodeConflict, "key %s is an operator's already; name a new file with --account"},
	tooManyOperators:      {protocol.CodeTooLarge, "a cluster has at most %d operators; remove one first"},
	badOperatorName:       {protocol.CodeInvalid, "name of an operator: " + badHandleText},
	badRole:               {protocol.CodeInvalid, "key %s cannot have the role %s"},
	operatorNameTaken:     {protocol.CodeConflict, "another operator is called %s; choose another name"},
	operatorIsHost:        {protocol.CodeConflict, "key %s is a machine's; an operator needs an account's key"},
	operatorBanned:        {protocol.CodeConflict, "account %s is banned; lift that first, with sheaf operator unban"},
	lastAdmin:             {protocol.CodeConflict, "this is the cluster's last admin; make another key an admin first"},
	noPublisherList:       {protocol.CodeConflict, "anybody may publish here, so there is no list to change; begin one with --only KEY, or keep one account out with sheaf operator ban"},
	tooManyPublishers:     {protocol.CodeTooLarge, "%d publishers, at most %d can be listed"},
	partnerKeyDiffers:     {protocol.CodeConflict, "cluster %s is already a partner with a different key; remove it first"},
	ownPartner:            {protocol.CodeInvalid, "a cluster cannot be its own partner; give the address of another cluster"},
	tooManyPartners:       {protocol.CodeTooLarge, "a cluster can have at most %d partners; remove one first"},
	tooMuchLent:           {protocol.CodeInvalid, "the partners' shares would add up to %d%%, but the limit is %d%%; lower one of them"},
	noProjectToModerate:   {protocol.CodeNotFound, "there is no project named %q"},
	ownerOrModeratorOnly:  {protocol.CodeNotAllowed, "only the owner of project %q or a moderator can remove its %s"},
	noSuchNews:            {protocol.CodeNotFound, "there is no news item %d; list the items with: sheaf operator news"},
	noSuchLink:            {protocol.CodeNotFound, "the project has no link to %s; list its links with: sheaf project profile %s"},
	tooManyLinks:          {protocol.CodeTooLarge, "a project can have at most %d links; remove one first"},
	noProjectToReferee:    {protocol.CodeNotFound, "there is no project %q to be a referee for"},
	refereeOfOtherAccount: {protocol.CodeNotAllowed, "the project %q belongs to another account, %s (%s...), and only its own machines can be referees for it; name that account's key with --account FILE"},
	hostOfOtherAccount:    {protocol.CodeConflict, "this host is enrolled under another account (%s); use a new data folder for this one"},
	refereeStatusFixed:    {protocol.CodeConflict, "this host is enrolled already, and a referee is one from the beginning, and for one project; use a new data folder for this one"},
	hostKeyIsAccount:      {protocol.CodeConflict, "a host needs a key of its own, this one is an account's"},
	noAccountToList:       {protocol.CodeUnknownKey, "account %s is not known here; it is once it has a machine or a project"},
	badTeamName:           {protocol.CodeInvalid, "team: " + badHandleText},
	teamNeedsName:         {protocol.CodeInvalid, "the team %s cannot list an account without a name"},
	badProjectName:        {protocol.CodeInvalid, "project: " + badHandleText},
	projectNameTaken:      {protocol.CodeConflict, "the project %q belongs to another account; choose another name"},
	notListedPublisher:    {protocol.CodeNotAllowed, "this cluster lists who may publish, and account %s is not on the list; ask its operator"},
	ownerIsHost:           {protocol.CodeConflict, "key %s is a host's; a project belongs to an account, which has a key of its own"},
	badAppName:            {protocol.CodeInvalid, "app: " + badHandleText},
	publishedAsOtherApp:   {protocol.CodeConflict, "the program %s is published as app %q of project %q already; publish it under that name"},
	noProjectToPublishIn:  {protocol.CodeNotFound, "there is no project %q; create it first"},
	notYourProject:        {protocol.CodeNotAllowed, "the project %q belongs to another account"},
	noLongerPublisher:     {protocol.CodeNotAllowed, "account %s may no longer publish in this cluster; ask its operator"},
	noSuchScope:           {protocol.CodeNotFound, "there is no such job or project to referee"},
	notReferee:            {protocol.CodeNotAllowed, "account %s is neither the publisher nor one of the cluster's referees"},
	noSuchLevel:           {protocol.CodeNotFound, "job %s has no level %d that takes rulings"},
	sampleMismatch:        {protocol.CodeInvalid, "the sample does not fit the job"},
	sampleOutdated:        {protocol.CodeConflict, "the results have changed since the sample was compared with them"},
	invalidRequest:        {protocol.CodeInvalid, "the request is not valid"},
	policyOutdated:        {protocol.CodeConflict, "the policy was changed meanwhile: version %d is the latest, and this is a change of version %d; look at it, and change that one"},
	noProjectToAdmit:      {protocol.CodeNotFound, "there is no project %q"},
	guestClassAutomatic:   {protocol.CodeInvalid, "a project is a guest's as long as nobody vouches for its account; admit it as open, newcomer, education or civic"},
	siteNotAccount:        {protocol.CodeInvalid, "%s is not an account's key; list the accounts with: sheaf operator accounts"},
	siteBanned:            {protocol.CodeConflict, "account %s is banned; lift the ban first"},
	tooManySites:          {protocol.CodeConflict, "a cluster can trust at most %d sites; remove one first"},
	notInitialised:        {protocol.CodeConflict, "the cluster has not been initialised"},
	voucherUnknown:        {protocol.CodeUnknownKey, "account %s is not known here"},
	vouchedUnknown:        {protocol.CodeNotFound, "account %s is not known here; it is once it has a project or a machine"},
	vouchForSelf:          {protocol.CodeInvalid, "an account cannot vouch for itself"},
	voucherIsGuest:        {protocol.CodeNotAllowed, "nobody has vouched for account %s itself, so it can vouch for nobody"},
	tooManyVouches:        {protocol.CodeNotAllowed, "an account may vouch for %d others in %d days; the operator can vouch for more"},
	noJobToContinue:       {protocol.CodeNotFound, "project %q has no job %s that this one could continue"},
	withinTooLong:         {protocol.CodeInvalid, "the job asks for %d days in which it is to be done; at most 366 can be agreed on"},
	slackTooLong:          {protocol.CodeInvalid, "the job may wait %d minutes for cleaner power, its slack, and is to be done within %d; give it less slack, or more time"},
	programNotPublished:   {protocol.CodeNotFound, "the program %s%s is not published in project %q; publish it first"},
	examEndsItself:        {protocol.CodeNotAllowed, "job %s checks results of another one, and ends by itself"},
	roleTooLow:            {protocol.CodeNotAllowed, "your key has the role %s, and it takes the role %s to %s; sheaf operator keys lists whom to ask"},
	boincInUse:            {protocol.CodeConflict, "this cluster already has BOINC accounts of its own; move the project to a new cluster"},
	otherBoincImport:      {protocol.CodeConflict, "this cluster has already imported other BOINC data, for project %s; repeat that import unchanged, or use a new cluster"},
	outputsTooLarge:       {protocol.CodeTooLarge, "the task's files exceed its output limit of %d bytes"},
	jobIsPublic:           {protocol.CodeConflict, "job %s is not a private job whose results are kept, so there is nothing to share"},
	tooManyReaders:        {protocol.CodeTooLarge, "a private job can have %d readers; remove some first"},
	privateTooLong:        {protocol.CodeInvalid, "this cluster keeps jobs private for at most %d days; to agree to that, set --public-after, or public_after in a job file"},
	shareTheChain:         {protocol.CodeInvalid, "job %s is part of the chain %s; share or publish that chain instead"},
	continuesPrivate:      {protocol.CodeInvalid, "job %s is private, so a job that continues it must be private too"},
	badInvitation:         {protocol.CodeNotAllowed, "this invitation has expired, has been used, or was not copied completely; ask the cluster's operator for a new one"},
	tooManyInvitations:    {protocol.CodeTooLarge, "%d invitations are open already; withdraw some, or wait until they expire"},
	memberIsHost:          {protocol.CodeInvalid, "%s is the key of a machine; name its account instead"},
	continuesPublished:    {protocol.CodeConflict, "job %s has been published, so a job that continues it would be public; submit this as a new job"},
}

var phrases = [...]string{
	yourAccount:        "your account",
	thisMachine:        "this machine",
	projectPicture:     "picture",
	projectText:        "text",
	ofReduction:        " of the reduction",
	ofExaminer:         " that checks the results",
	toBan:              "ban, or lift a ban",
	toRequireClient:    "require a client version",
	toServeBoinc:       "turn BOINC on",
	toGiveNotice:       "have the jobs of others forgotten",
	toGiveShortNotice:  "have jobs forgotten at a shorter notice than the policy's",
	toChangeMembers:    "change its members",
	toChangePublishers: "change who publishes",
	toChangeOperators:  "change who its operators are",
	toChangePartners:   "change its partners",
	toNameSuccessor:    "name its successor",
	toChangeProfile:    "change the cluster's profile",
	toChangeNews:       "change the cluster's news",
	toChangePolicy:     "change its policy",
	toAdmit:            "admit projects to a class",
	toChangeSites:      "change the trusted sites",
	toCancelJobs:       "cancel the jobs of others",
	toMoveBoinc:        "move a BOINC project here",
	toChangeAccess:     "change who may use it",
	toChangeApproved:   "invite and withdraw members",
}
