//! The states of a transactional producer.

/// `TransactionManager.State`, without the two-phase commit of KIP-939.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum TransactionState {
    Uninitialized,
    /// Waiting for InitProducerId: either the first, or an epoch bump.
    Initializing,
    Ready,
    InTransaction,
    Committing,
    Aborting,
    /// The transaction can only be aborted.
    AbortableError,
    /// The producer can only be closed.
    FatalError,
}

impl TransactionState {
    /// True if the state may follow `self` (`TransactionState.isTransitionValid`). Kafka's producer passes through ABORTABLE_ERROR
    /// when it becomes uninitialized.
    pub(super) fn may_become(self, next: TransactionState) -> bool {
        use TransactionState as S;
        match next {
            S::Uninitialized => self == S::Initializing,
            S::Initializing => matches!(self, S::Uninitialized | S::Committing | S::Aborting),
            S::Ready => matches!(self, S::Initializing | S::Committing | S::Aborting),
            S::InTransaction => self == S::Ready,
            S::Committing => self == S::InTransaction,
            S::Aborting => matches!(self, S::InTransaction | S::AbortableError),
            S::AbortableError => {
                matches!(
                    self,
                    S::InTransaction | S::Committing | S::AbortableError | S::Initializing
                )
            }
            S::FatalError => true,
        }
    }

    pub(super) fn is_error(self) -> bool {
        matches!(self, TransactionState::AbortableError | TransactionState::FatalError)
    }

    /// True while a transaction is being committed or aborted (`isCompleting`).
    pub(super) fn is_ending(self) -> bool {
        matches!(self, TransactionState::Committing | TransactionState::Aborting)
    }
}
