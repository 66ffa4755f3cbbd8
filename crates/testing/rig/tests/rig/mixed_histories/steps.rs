//! The actions of users, and the accidents.

use kogge_rig::Dice;

/// The numbers are indexes of directories, files and clusters. Most steps turn a state around.
#[derive(Clone, Copy, Debug)]
pub enum Step {
    /// A new version of the ConfigMaps and of the image, with a Job that migrates to it.
    Commit,
    RenameChild(usize),
    RenameRoot,
    RenameTemplateOwner(usize),
    MoveFile(usize),
    MoveTemplate,
    AddOrRemoveClaims,
    AddOrRemoveNamespace,
    AddOrRemoveRootSettings,
    AddOrRemovePodAutoscaler,
    AddOrRemoveNodeAutoscaler,
    /// With `true`, the policy is deleted or applied before its parent.
    DeleteOrApplyApp(bool),
    DeleteOrApplyPreservedApp(bool),
    ChangeLabel(usize),
    /// The policy of the Deployment gives up a cluster, or selects it again.
    ChangePolicy(usize),
    RunJob,
    /// The present pods of a template and of an instance crash, without a commit.
    CrashOrRecoverPods(usize),
    AddOrRemoveStages,
    Approve,
    Undo,
    /// Only a first step. From then on the canary's check fails, and the rollout undoes each revision.
    AddFailingCheck,
    FreezeOrThaw(usize),
    CordonOrUncordon(usize),
    DrainOrUncordon(usize),
    /// After ten seconds without its agent, a cluster is dead.
    StopOrStartAgent(usize),
    /// The agent lives, but does not reach its API server for much longer than that.
    LoseControlPlaneForAWhile(usize),
    Rejoin(usize),
    /// A third cluster joins read-only, with the labels of the first. With `false`, its agent lacks the flag.
    JoinReadOnly(bool),
    RestartHub,
    Restore,
    /// A namespace of the cluster is restored from a backup. With `true`, its PVC gets the old volume.
    LoseAndRestore(usize, bool),
    /// A restore of data pauses a namespace of instances and one of templates.
    PauseOrResume(usize),
    TenantWrites,
    /// A TenantPolicy closes a cluster to the tenant, or is deleted.
    ForbidOrAllow(usize),
    /// A cluster names a Secret of the hub that it may not have, or the shared one again.
    ChooseInput(usize),
    /// Only a first step. With `true`, a database stays on the main cluster.
    AddApplication(bool),
    /// Only a first step. From then on commits and renames change Applications of Argo CD too. With
    /// `true`, an ApplicationSet generates them.
    AddArgoCd(bool),
    AddFollower,
    SwapMainCluster,
    Rebalance,
    RunIndexedJob,
    /// Only a first step. With `true`, the template has a main and a spare cluster.
    AddTraffic(bool),
    /// A user of the cluster exports the Service of an instance.
    ExportOrUnexport(usize),
    ExportOrUnexportTemplate,
    LeaveOrJoinClusterSet(usize),
    AddOrRemoveName,
    PreferClusterOrNone,
}

impl Step {
    /// The steps with which only the start of a history sets its scene.
    pub const FIRST: [Self; 4] = [
        Self::AddFailingCheck,
        Self::AddApplication(true),
        Self::AddArgoCd(true),
        Self::AddTraffic(true),
    ];

    /// Each kind of step. Some come twice, since the others need them.
    pub fn all(index: usize, file: usize) -> [Self; 38] {
        [
            Self::Commit,
            Self::Commit,
            Self::Commit,
            Self::RenameChild(index),
            Self::RenameRoot,
            Self::RenameTemplateOwner(index),
            Self::MoveFile(file),
            Self::MoveTemplate,
            Self::AddOrRemoveClaims,
            Self::AddOrRemoveNamespace,
            Self::AddOrRemoveRootSettings,
            Self::AddOrRemovePodAutoscaler,
            Self::AddOrRemoveNodeAutoscaler,
            Self::DeleteOrApplyApp(index == 0),
            Self::DeleteOrApplyPreservedApp(index == 0),
            Self::ChangeLabel(index),
            Self::ChangePolicy(index),
            Self::RunJob,
            Self::CrashOrRecoverPods(index),
            Self::AddOrRemoveStages,
            Self::Approve,
            Self::Approve,
            Self::Undo,
            Self::Undo,
            Self::FreezeOrThaw(index),
            Self::FreezeOrThaw(index),
            Self::CordonOrUncordon(index),
            Self::DrainOrUncordon(index),
            Self::StopOrStartAgent(index),
            Self::Rejoin(index),
            Self::RestartHub,
            Self::Restore,
            Self::LoseAndRestore(index, file > 0),
            Self::PauseOrResume(index),
            Self::TenantWrites,
            Self::ForbidOrAllow(index),
            Self::ForbidOrAllow(index),
            Self::ChooseInput(index),
        ]
    }

    /// The steps that move the application, or that need it.
    pub fn moves(index: usize) -> [Self; 7] {
        [
            Self::AddFollower,
            Self::SwapMainCluster,
            Self::Rebalance,
            Self::RunIndexedJob,
            Self::DrainOrUncordon(0),
            Self::DrainOrUncordon(index),
            Self::StopOrStartAgent(0),
        ]
    }

    /// The steps that change names and imports.
    pub fn routes(index: usize) -> [Self; 8] {
        [
            Self::ExportOrUnexport(index),
            Self::ExportOrUnexportTemplate,
            Self::LeaveOrJoinClusterSet(index),
            Self::AddOrRemoveName,
            Self::PreferClusterOrNone,
            Self::DrainOrUncordon(0),
            Self::StopOrStartAgent(index),
            Self::CrashOrRecoverPods(index),
        ]
    }

    pub fn any(dice: &mut Dice, has_application: bool, has_traffic: bool) -> Self {
        if has_traffic && dice.below(2) == 0 {
            let routes = Self::routes(dice.below(2));
            return dice.pick(&routes);
        }
        if has_application && dice.below(2) == 0 {
            let moves = Self::moves(dice.below(2));
            return dice.pick(&moves);
        }
        let all = Self::all(dice.below(2), dice.below(3));
        dice.pick(&all)
    }

    pub fn kind(self) -> String {
        format!("{self:?}").split('(').next().unwrap().to_owned()
    }
}

/// The result of a step, for the promises.
#[derive(Default)]
pub struct Outcome {
    /// The step did not fit the state, and was left out.
    pub is_skipped: bool,
    /// The deletions that the plan before the step has named: a cluster's index, and an object.
    pub planned: Vec<(usize, String)>,
    /// The plan has said that it omits a part, or no plan was possible.
    pub is_unplanned: bool,
}

impl Outcome {
    pub fn skipped() -> Self {
        Self { is_skipped: true, ..Self::default() }
    }
}
