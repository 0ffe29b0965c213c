//! Lists the catalogs in `../assets/lang`, so that a new language needs no other edit.

use std::{env, error::Error, fs, path::PathBuf};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=../assets/lang");
    let mut codes = Vec::new();
    for entry in fs::read_dir("../assets/lang")? {
        let name = entry?.file_name().into_string().map_err(|_name| "a file name is not UTF-8")?;
        let code = name.strip_suffix(".json").filter(|code| !code.starts_with('.'));
        codes.extend(code.map(str::to_owned));
    }
    codes.sort_by_key(|code| (code != "en", code.clone()));
    let rows = codes.iter().map(|code| {
        let path =
            format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/../assets/lang/{code}.json\")");
        format!("({code:?}, include_str!({path}))")
    });
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("cargo names OUT_DIR")?);
    Ok(fs::write(out.join("sources.rs"), format!("&[{}]", Vec::from_iter(rows).join(",\n")))?)
}
