//! How PostgreSQL's data directory is prepared.

use crate::relational::template::Recipe;

pub(super) const RECIPE: Recipe = Recipe {
    name: "postgres",
    script: include_str!("init.sh"),
    files: &[("capture.sql", include_str!("capture.sql"))],
};
